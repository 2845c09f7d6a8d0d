// Any text on any route, its bytes in base64 or as text: read or refused; what was read survives the
// way back to JSON.
#include "common/base/check.h"
#include "etcd/transcode/transcoder.h"

using gatehouse::transcode::BytesAs;
using gatehouse::transcode::RouteTable;
using gatehouse::transcode::Transcoder;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const Transcoder transcoder;
  if (size == 0) return 0;
  const auto& routes = RouteTable::instance().routes();
  const auto& route = routes[data[0] % routes.size()];
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);

  for (const BytesAs form : {BytesAs::kBase64, BytesAs::kText}) {
    const auto bytes = transcoder.json_to_proto(route, text, form);
    if (!bytes.ok()) continue;
    std::string json;
    CHECK(transcoder.proto_to_json(*route.request, *bytes, json, form).ok());
    const auto again = transcoder.json_to_proto(route, json, form);
    CHECK_MSG(again.ok(), json);
    std::string json_again;
    CHECK(transcoder.proto_to_json(*route.request, *again, json_again, form).ok());
    CHECK_MSG(json == json_again, json);
  }
  return 0;
}
