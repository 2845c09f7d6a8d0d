// A foreign query, and a foreign value among the keys that answer it: what comes out is a response
// that another reader reads, no longer than it may be.
//
// Input: one byte for the length of the value, the value, the query.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "etcd/services/listing.h"
#include "proxy/host/dns/look_up.h"
#include "tests/proxy/host/dns/names_for_test.h"
#include "tests/proxy/host/dns/response_text.h"

namespace gatehouse::dns {
namespace {

void run(std::string_view input) {
  if (input.empty()) return;
  const size_t value_bytes = std::min<size_t>(static_cast<uint8_t>(input[0]), input.size() - 1);
  const std::string value(input.substr(1, value_bytes));
  etcd::ServiceListing listing("/skydns", {.states = {"all"}});
  const std::string path(input.substr(1 + value_bytes));
  const etcd::ServiceKeys keys("/skydns");
  for (const std::string& prefix : {keys.statuses(), keys.records(), keys.known()}) {
    listing.add(prefix + path, value);
  }
  CHECK(is_utf8(listing.json()));

  const std::optional<Query> query = parse_query(input.substr(1 + value_bytes));
  if (!query) return;

  static const Zones zones{{*Name::parse("local"), *Name::parse("in-addr.arpa")}, "/skydns"};
  const mirror::View view{
      7, tree_of({{"/skydns/local/a", value},
                  {"/skydns/local/b/1", R"({"host":"a.local","port":1,"mail":true})", 9},
                  {"/skydns/local/b/2", R"({"host":"10.0.0.1","text":"t","group":"g"})"},
                  {"/skydns/local/b/3", value},
                  {"/skydns/local/dns/ns/1", R"({"host":"10.0.0.2"})"}})};
  Index index(zones, log::Logger());
  index.update(view.tree);
  Response response;
  response.rcode = query->fault;
  if (query->fault == Rcode::kNoError) {
    response = look_up(*query, index, view.revision, log::Logger(), query->id).response;
  }
  for (const size_t limit : {size_t{512}, udp_limit(*query), kMaxTcpBytes}) {
    const std::string bytes = encode_response(*query, response, limit);
    CHECK(bytes.size() <= limit);
    const Told told = read_response(bytes);
    CHECK(told.id == query->id);
    CHECK(told.rcode == static_cast<int>(response.rcode));
    CHECK(told.truncated || told.answers.size() == response.answers.size());
  }
}

}  // namespace
}  // namespace gatehouse::dns

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  gatehouse::dns::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
