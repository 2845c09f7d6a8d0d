// The input as a nameserver's reply, and as the resolver's configuration files.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/loop/dns_message.h"
#include "common/loop/name_config.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse::loop;
  const std::string input(reinterpret_cast<const char*>(data), size);
  for (const DnsType type : {DnsType::kA, DnsType::kAaaa, DnsType::kPtr, DnsType::kSrv}) {
    const DnsReply reply = DnsQuery{"m.", type}.decode_reply(input);
    CHECK(reply.records.empty() == (reply.kind != DnsReply::Kind::kRecords));
  }
  const NameConfig config = NameConfig::parse({input, input, input});
  CHECK(!config.servers.empty() && !config.sources.empty() && !config.search_names("m").empty());
  for (const std::string& ip : config.listed_addresses("m")) CHECK(!ip.empty());
  return 0;
}
