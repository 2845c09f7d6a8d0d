#include "ctl/cli/go_text.h"

#include <clocale>
#include <cmath>
#include <cstdio>
#include <cwctype>

#include "common/base/ascii.h"
#include "common/base/hex.h"
#include "common/base/utf8.h"

namespace gatehouse::ctl {
namespace {

// One character of UTF-8 at the front of `bytes`; 0 bytes when there is none.
struct Decoded {
  char32_t rune = 0;
  size_t size = 0;
};

Decoded decode(std::string_view bytes) {
  const size_t size = utf8_character_length(bytes);
  if (size == 0) return {};
  char32_t rune = static_cast<unsigned char>(bytes[0]) & (size == 1 ? 0x7f : 0x7f >> size);
  for (const char c : bytes.substr(1, size - 1)) rune = (rune << 6) | (c & 0x3f);
  return {rune, size};
}

// unicode.IsPrint: letters, marks, numbers, punctuation, symbols, and of spaces the ASCII one.
bool printable(char32_t rune) {
  if (rune < 0x7f) return rune >= 0x20;
  if (rune < 0xa1 || rune == 0xad || rune == 0x61c || rune == 0xfeff) return false;
  if ((rune >= 0x2000 && rune <= 0x200f) || (rune >= 0x2028 && rune <= 0x202f)) return false;
  if ((rune >= 0x205f && rune <= 0x206f) || rune == 0x1680 || rune == 0x3000) return false;
  if ((rune >= 0xe000 && rune <= 0xf8ff) || rune >= 0xe0000) return false;
  static const locale_t unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  return unicode == nullptr || iswprint_l(static_cast<wint_t>(rune), unicode) != 0;
}

constexpr std::string_view kEscapeLetters = "abfnrtv";
constexpr std::string_view kEscapeBytes = "\a\b\f\n\r\t\v";

// `count` digits of `base` at `at`, which moves behind them.
std::optional<uint32_t> read_digits(std::string_view text, size_t& at, size_t count, int base) {
  if (text.size() - at < count) return std::nullopt;
  at += count;
  return ascii::parse_integer<uint32_t>(text.substr(at - count, count), base);
}

// What stands behind a backslash, at `at`, which moves behind it.
std::optional<std::string> read_escape(std::string_view text, size_t& at) {
  if (at == text.size()) return std::nullopt;
  const char c = text[at++];
  if (const size_t i = kEscapeLetters.find(c); i != std::string_view::npos) {
    return std::string(1, kEscapeBytes[i]);
  }
  if (c == '\\' || c == '"') return std::string(1, c);
  if (c == 'x' || (c >= '0' && c <= '7')) {
    if (c != 'x') --at;
    const std::optional<uint32_t> byte =
        c == 'x' ? read_digits(text, at, 2, 16) : read_digits(text, at, 3, 8);
    if (!byte || *byte > 255) return std::nullopt;
    return std::string(1, static_cast<char>(*byte));
  }
  if (c == 'u' || c == 'U') {
    const std::optional<uint32_t> rune = read_digits(text, at, c == 'u' ? 4 : 8, 16);
    if (!rune || *rune > 0x10ffff || (*rune >= 0xd800 && *rune < 0xe000)) return std::nullopt;
    std::string character;
    append_utf8(character, *rune);
    return character;
  }
  return std::nullopt;
}

}  // namespace

std::string go_quote(std::string_view bytes) {
  std::string out = "\"";
  while (!bytes.empty()) {
    const Decoded next = decode(bytes);
    const char c = bytes[0];
    if (next.size == 0) {
      out += hex_escape(c);
    } else if (next.rune == '"' || next.rune == '\\') {
      out += '\\';
      out += c;
    } else if (printable(next.rune)) {
      out += bytes.substr(0, next.size);
    } else if (const size_t i = kEscapeBytes.find(c); next.size == 1 && i != std::string::npos) {
      out += '\\';
      out += kEscapeLetters[i];
    } else if (next.rune < 0x80) {
      out += hex_escape(c);
    } else if (next.rune < 0x10000) {
      out += "\\u" + to_hex(next.rune, 4);
    } else {
      out += "\\U" + to_hex(next.rune, 8);
    }
    bytes.remove_prefix(next.size == 0 ? 1 : next.size);
  }
  return out + '"';
}

std::optional<std::string> go_unquote(std::string_view quoted, size_t& end) {
  std::string out;
  for (size_t at = 0; at < quoted.size();) {
    const char c = quoted[at++];
    if (c == '"') return end = at, out;
    if (c == '\n') return std::nullopt;
    if (c != '\\') {
      out += c;
      continue;
    }
    const std::optional<std::string> escaped = read_escape(quoted, at);
    if (!escaped) return std::nullopt;
    out += *escaped;
  }
  return std::nullopt;
}

std::string hex_escapes(std::string_view bytes) {
  std::string out;
  for (const char c : bytes) out += hex_escape(c);
  return out;
}

std::string humanize_bytes(uint64_t bytes) {
  if (bytes < 10) return std::to_string(bytes) + " B";
  constexpr const char* kUnits[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  const double power = std::floor(std::log(static_cast<double>(bytes)) / std::log(1000.0));
  const double value =
      std::floor(static_cast<double>(bytes) / std::pow(1000.0, power) * 10 + 0.5) / 10;
  char text[32];
  std::snprintf(text, sizeof text, value < 10 ? "%.1f %s" : "%.0f %s", value,
                kUnits[static_cast<int>(power)]);
  return text;
}

std::string hex_padded(uint64_t number) {
  const std::string digits = to_hex(number);
  return std::string(16 - digits.size(), ' ') + digits;
}

}  // namespace gatehouse::ctl
