#include "common/codec/json_string.h"

#include <cstddef>
#include <cstdint>

#include "common/base/hex.h"
#include "common/base/utf8.h"

namespace gatehouse::codec {
namespace {

bool is_plain_ascii(char c, JsonEscaping style) {
  const auto byte = static_cast<uint8_t>(c);
  if (byte < 0x20 || byte > 0x7f || c == '"' || c == '\\') return false;
  if (c == '&') return style != JsonEscaping::kGo;
  if (c == '<' || c == '>') return style != JsonEscaping::kGo && style != JsonEscaping::kProto;
  return byte != 0x7f || (style != JsonEscaping::kLog && style != JsonEscaping::kProto);
}

void append_ascii_escape(std::string& out, char c, JsonEscaping style) {
  constexpr std::string_view kLetters = "\"\\nrtbf";
  const bool all_letters = style == JsonEscaping::kGo || style == JsonEscaping::kProto;
  const std::string_view lettered = all_letters ? "\"\\\n\r\t\b\f" : "\"\\\n\r\t";
  out += '\\';
  if (const size_t index = lettered.find(c); index != std::string_view::npos) {
    out += kLetters[index];
    return;
  }
  out += 'u' + to_hex(static_cast<uint8_t>(c), 4);
}

}  // namespace

void append_json_text(std::string& out, std::string_view text, JsonEscaping style) {
  while (true) {
    size_t plain = 0;
    while (plain < text.size() && is_plain_ascii(text[plain], style)) ++plain;
    out += text.substr(0, plain);
    text.remove_prefix(plain);
    if (text.empty()) return;

    const std::string_view character = text.substr(0, utf8_character_length(text));
    if (character.empty()) {
      out += "\\ufffd";
    } else if (character.size() == 1) {
      append_ascii_escape(out, character.front(), style);
    } else if (style == JsonEscaping::kGo && (character == "\u2028" || character == "\u2029")) {
      out += character == "\u2028" ? "\\u2028" : "\\u2029";
    } else {
      out += character;
    }
    text.remove_prefix(character.empty() ? 1 : character.size());
  }
}

void append_json_string(std::string& out, std::string_view text, JsonEscaping style) {
  out += '"';
  append_json_text(out, text, style);
  out += '"';
}

}  // namespace gatehouse::codec
