#include "common/base/hex.h"

#include <array>
#include <charconv>

#include "common/base/ascii.h"

namespace gatehouse {

std::string to_hex(uint64_t number, size_t digits) {
  std::array<char, 16> buffer{};
  std::string text(buffer.begin(), std::to_chars(buffer.begin(), buffer.end(), number, 16).ptr);
  if (text.size() < digits) text.insert(0, digits - text.size(), '0');
  return text;
}

std::optional<uint64_t> parse_hex(std::string_view text) {
  return ascii::parse_integer<uint64_t>(text, 16);
}

std::string bytes_to_hex(std::span<const uint8_t> bytes) {
  std::string text;
  for (const uint8_t byte : bytes) text += to_hex(byte, 2);
  return text;
}

std::string bytes_to_hex(std::string_view bytes) {
  return bytes_to_hex({reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()});
}

std::string hex_escape(char byte) { return "\\x" + to_hex(static_cast<uint8_t>(byte), 2); }

}  // namespace gatehouse
