// Any bytes as the answer of any route: refused, or JSON that can be read back, with base64 and with
// text.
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
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);

  std::string json;
  if (!transcoder.proto_to_json(route, bytes, json).ok()) {
    CHECK(json.empty());
    return 0;
  }
  const auto again = transcoder.json_to_proto(*route.response, json);
  CHECK_MSG(again.ok(), json);
  std::string text;
  CHECK(transcoder.proto_to_json(route, bytes, text, BytesAs::kText).ok());
  const auto from_text = transcoder.json_to_proto(*route.response, text, BytesAs::kText);
  CHECK_MSG(from_text.ok() && *from_text == *again, text);
  return 0;
}
