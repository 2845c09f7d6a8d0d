#include "common/log/json_text.h"

#include <cstdint>
#include <iterator>

#include "common/codec/json_string.h"
#include "common/log/log.h"

namespace gatehouse::log {

namespace {

bool continues(uint8_t byte) { return (byte & 0xc0) == 0x80; }

// How much of the text is written: all of it, or up to the last whole character within the limit.
size_t kept_bytes(std::string_view text) {
  if (text.size() <= kMaxStringBytes) return text.size();
  size_t end = kMaxStringBytes;
  // At most three bytes back: what is not UTF-8 has no characters to keep whole.
  for (int i = 0; i < 3 && continues(static_cast<uint8_t>(text[end])); ++i) --end;
  return end;
}

}  // namespace

void append_json_text(Buffer& out, std::string_view text) {
  const size_t kept = kept_bytes(text);
  const size_t withheld = text.size() - kept;
  std::string escaped;
  codec::append_json_text(escaped, text.substr(0, kept), codec::JsonEscaping::kLog);
  append(out, escaped);
  if (withheld > 0) fmt::format_to(std::back_inserter(out), "\u2026(+{} bytes)", withheld);
}

void append_json_string(Buffer& out, std::string_view text) {
  out.push_back('"');
  append_json_text(out, text);
  out.push_back('"');
}

}  // namespace gatehouse::log
