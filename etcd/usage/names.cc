#include "etcd/usage/names.h"

#include <algorithm>
#include <charconv>

#include "common/base/hex.h"
#include "common/base/utf8.h"

namespace gatehouse::usage {

std::string_view traffic_prefix(std::string_view key) {
  key = key.substr(0, kMaxNameBytes);
  if (const size_t first = key.find('/', 1); first != std::string_view::npos) {
    const size_t second = key.find('/', first + 1);
    return key.substr(0, (second == std::string_view::npos ? first : second) + 1);
  }
  const auto varies = [](char c) { return c < ' ' || c > '~' || (c >= '0' && c <= '9'); };
  const auto length = std::find_if(key.begin(), key.end(), varies) - key.begin();
  return key.substr(0, std::max<size_t>(1, static_cast<size_t>(length)));
}

std::string printable(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size());
  while (!bytes.empty()) {
    const auto first = static_cast<uint8_t>(bytes[0]);
    size_t length = utf8_character_length(bytes);
    const bool c1_control = length == 2 && first == 0xc2 && static_cast<uint8_t>(bytes[1]) < 0xa0;
    if (length == 0 || first < ' ' || first == 0x7f || first == '\\' || c1_control) {
      text += hex_escape(bytes[0]);
      length = 1;
    } else {
      text += bytes.substr(0, length);
    }
    bytes.remove_prefix(length);
  }
  return text;
}

HostAndPort split_address(std::string_view address) {
  if (address == "@" || address.starts_with("unix")) return {"unix"};
  const size_t colon = address.rfind(':');
  HostAndPort parts{address.substr(0, colon)};
  if (colon != std::string_view::npos) {
    std::from_chars(address.data() + colon + 1, address.data() + address.size(), parts.port);
  }
  return parts;
}

}  // namespace gatehouse::usage
