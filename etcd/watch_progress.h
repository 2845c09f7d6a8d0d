// Which servers can be trusted with a watch progress request.
#pragma once

#include <array>
#include <string_view>

#include "common/base/ascii.h"

namespace gatehouse::etcd {

// Before 3.4.31 and 3.5.13, the response can overtake the events that it covers. `version` starts
// with that of a StatusResponse.
inline bool has_reliable_progress(std::string_view version) {
  std::array<int, 3> release{};
  for (int& number : release) {
    const std::string_view digits = version.substr(0, version.find_first_not_of("0123456789"));
    number = ascii::parse_integer<int>(digits).value_or(0);
    version.remove_prefix(digits.size());
    if (version.starts_with('.')) version.remove_prefix(1);
  }
  return release >= (release[1] == 4 ? std::array{3, 4, 31} : std::array{3, 5, 13});
}

}  // namespace gatehouse::etcd
