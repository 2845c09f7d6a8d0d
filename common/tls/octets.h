// Our text as the unsigned bytes that libraries of cryptography take. Private to this room.
#pragma once

#include <string_view>

namespace gatehouse::tls {

inline const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

}  // namespace gatehouse::tls
