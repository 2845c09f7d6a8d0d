// The parsers of REST queries and headers. The input is a query, a line feed and a header value.
#include <algorithm>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/web/compression.h"
#include "etcd/gateway/key_request.h"
#include "etcd/gateway/query_fields.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const std::string query(text.substr(0, text.find('\n')));
  http::RequestHead head{"", "/v3/key?" + query, "http", "localhost", {}};
  for (const char* name : {"if-match", "if-none-match", "accept-encoding"}) {
    head.headers.add(name, text.substr(std::min(query.size() + 1, size)));
  }
  web::accepts_gzip(head);
  for (const char* method : {"GET", "PUT", "DELETE"}) {
    head.method = method;
    const auto request = gateway::parse_key_request(head);
    // A precondition is never dropped.
    CHECK(!request.ok() || (!request->key.empty() && request->if_match && request->if_none_match));
  }
  for (const transcode::Route& route : transcode::RouteTable::instance().routes()) {
    const auto fields = gateway::QueryFields::parse(route, query, {});
    std::string message;
    const Status status = fields.apply(message);
    CHECK(status.ok() || status.code() == StatusCode::kInvalidArgument);
  }
  return 0;
}
