// Arbitrary bytes as a compressed file. The output must not depend on how the input is split.
#include <cstdint>
#include <optional>

#include "common/codec/archive_format.h"

namespace gatehouse::codec {
namespace {

std::optional<std::string> decompress(std::string_view input, size_t split) {
  const auto decompressor = decompressor_for(archive_format(input));
  if (decompressor == nullptr) return std::nullopt;
  std::string output;
  const auto append = [&output](std::string_view bytes) {
    output += bytes;
    return output.size() < (size_t{1} << 20) ? Status() : resource_exhausted("too large");
  };
  for (const std::string_view piece : {input.substr(0, split), input.substr(split)}) {
    if (!decompressor->feed(piece, append).ok()) return std::nullopt;
  }
  if (!decompressor->complete()) return std::nullopt;
  return output;
}

}  // namespace
}  // namespace gatehouse::codec

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto whole = gatehouse::codec::decompress(input, 0);
  const auto halves = gatehouse::codec::decompress(input, size / 2);
  if (whole && halves) CHECK(*whole == *halves);
  return 0;
}
