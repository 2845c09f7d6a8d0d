// Any bytes as a TxnResponse: the result does not depend on where the parts end.
#include <optional>

#include "common/base/check.h"
#include "etcd/transcode/json_stream.h"

namespace {

using namespace gatehouse::transcode;

std::optional<std::string> convert(std::string_view bytes, size_t part_bytes, BytesAs form) {
  JsonStream stream(*streamed_response_type("/etcdserverpb.KV/Txn"), bytes.size(), form);
  std::string json;
  for (size_t at = 0; at < bytes.size(); at += part_bytes) {
    if (!stream.feed(bytes.substr(at, part_bytes), json)) return std::nullopt;
  }
  stream.finish(json);
  return json;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  for (const BytesAs form : {BytesAs::kBase64, BytesAs::kText}) {
    CHECK(convert(bytes, size_t{1} + data[0], form) == convert(bytes, size, form));
  }
  return 0;
}
