#include "common/codec/percent.h"

#include <cctype>
#include <cstdint>

#include "common/base/ascii.h"
#include "common/base/hex.h"

namespace gatehouse::codec {

std::string percent_encode(std::string_view text, std::string_view plain) {
  std::string encoded;
  encoded.reserve(text.size());
  for (const char c : text) {
    if (std::isalnum(static_cast<uint8_t>(c)) != 0 || plain.find(c) != std::string_view::npos) {
      encoded += c;
    } else {
      encoded += '%' + ascii::upper(to_hex(static_cast<uint8_t>(c), 2));
    }
  }
  return encoded;
}

std::string percent_encode_message(std::string_view message) {
  return percent_encode(message, R"( !"#$&'()*+,-./:;<=>?@[\]^_`{|}~)");
}

size_t find_invalid_escape(std::string_view encoded) {
  size_t at = encoded.find('%');
  while (at != std::string_view::npos && at + 3 <= encoded.size() &&
         parse_hex(encoded.substr(at + 1, 2))) {
    at = encoded.find('%', at + 1);
  }
  return at;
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
