// Any query string and body on any route. The input is a route's index, the query, a newline and
// the body. The request is either refused or remains a valid message.
#include <memory>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "etcd/gateway/query_fields.h"
#include "etcd/transcode/transcoder.h"

using gatehouse::gateway::QueryFields;
using gatehouse::transcode::BytesAs;
using gatehouse::transcode::RouteTable;
using gatehouse::transcode::Transcoder;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const Transcoder transcoder;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const size_t newline = input.find('\n', 1);
  if (newline == std::string_view::npos) return 0;
  const auto& routes = RouteTable::instance().routes();
  const auto& route = routes[data[0] % routes.size()];
  const std::string_view body = input.substr(newline + 1);
  const QueryFields fields = QueryFields::parse(route, input.substr(1, newline - 1), {});

  for (const BytesAs form : {BytesAs::kBase64, BytesAs::kText}) {
    auto request = transcoder.json_to_proto(route, body, form, fields.surplus());
    if (!request.ok() || !fields.apply(*request).ok()) continue;
    CHECK(std::unique_ptr<google::protobuf::Message>(route.request->New())
              ->ParseFromString(*request));
  }
  return 0;
}
