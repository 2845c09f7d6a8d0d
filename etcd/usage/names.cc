#include "etcd/usage/names.h"

#include <algorithm>
#include <charconv>

#include "common/base/terminal_text.h"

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

std::string printable(std::string_view bytes) { return escape_for_terminal(bytes, "\\\t\n"); }

HostAndPort split_address(std::string_view address) {
  if (address.starts_with("unix")) return {"unix"};
  const size_t colon = address.rfind(':');
  HostAndPort parts{address.substr(0, colon)};
  if (colon != std::string_view::npos) {
    std::from_chars(address.data() + colon + 1, address.data() + address.size(), parts.port);
  }
  return parts;
}

}  // namespace gatehouse::usage
