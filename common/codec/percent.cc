#include "common/codec/percent.h"

#include <cstdint>

#include "common/base/ascii.h"

namespace gatehouse::codec {
namespace {

constexpr bool stands_for_itself(char c) { return c >= 0x20 && c <= 0x7E && c != '%'; }

}  // namespace

std::string percent_encode_message(std::string_view message) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  encoded.reserve(message.size());
  for (const char c : message) {
    if (stands_for_itself(c)) {
      encoded += c;
    } else {
      const uint8_t byte = static_cast<uint8_t>(c);
      encoded += '%';
      encoded += kDigits[byte >> 4];
      encoded += kDigits[byte & 15];
    }
  }
  return encoded;
}

std::string percent_decode_message(std::string_view encoded) {
  std::string message;
  message.reserve(encoded.size());
  for (size_t i = 0; i < encoded.size(); ++i) {
    if (encoded[i] == '%' && encoded.size() - i > 2) {
      if (const auto byte = ascii::parse_integer<uint8_t>(encoded.substr(i + 1, 2), 16)) {
        message += static_cast<char>(*byte);
        i += 2;
        continue;
      }
    }
    message += encoded[i];
  }
  return message;
}

}  // namespace gatehouse::codec
