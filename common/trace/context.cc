#include "common/trace/context.h"

#include <algorithm>
#include <cstddef>
#include <span>

#include "common/base/hex.h"

namespace gatehouse::trace {
namespace {

// Version, trace id, span id and flags, with a '-' between each two.
constexpr size_t kTraceIdAt = 3;
constexpr size_t kSpanIdAt = 36;
constexpr size_t kFlagsAt = 53;
constexpr size_t kSize = 55;

constexpr uint8_t kSampled = 0x01;

// Lower case only, as the specification requires.
bool read_hex(std::string_view text, std::span<uint8_t> into) {
  for (size_t i = 0; i < into.size(); ++i) {
    into[i] = static_cast<uint8_t>(parse_hex(text.substr(2 * i, 2)).value_or(0));
  }
  return text.starts_with(bytes_to_hex(into));
}

bool is_zero(std::span<const uint8_t> id) {
  return std::all_of(id.begin(), id.end(), [](uint8_t byte) { return byte == 0; });
}

}  // namespace

std::optional<Context> parse_traceparent(std::string_view header) {
  if (header.size() < kSize || header[kTraceIdAt - 1] != '-' || header[kSpanIdAt - 1] != '-' ||
      header[kFlagsAt - 1] != '-') {
    return std::nullopt;
  }
  Context context;
  std::array<uint8_t, 1> version{};
  std::array<uint8_t, 1> flags{};
  if (!read_hex(header, version) || !read_hex(header.substr(kTraceIdAt), context.trace_id) ||
      !read_hex(header.substr(kSpanIdAt), context.span_id) ||
      !read_hex(header.substr(kFlagsAt), flags)) {
    return std::nullopt;
  }
  const bool longer = header.size() > kSize;
  if (version[0] == 0xff || (longer && (version[0] == 0 || header[kSize] != '-')) ||
      is_zero(context.trace_id) || is_zero(context.span_id)) {
    return std::nullopt;
  }
  context.sampled = (flags[0] & kSampled) != 0;
  return context;
}

std::string to_traceparent(const Context& context) {
  return "00-" + bytes_to_hex(context.trace_id) + '-' + bytes_to_hex(context.span_id) +
         (context.sampled ? "-01" : "-00");
}

}  // namespace gatehouse::trace
