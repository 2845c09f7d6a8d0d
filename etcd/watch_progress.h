// Which servers can be trusted with a watch progress request.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <string_view>

namespace gatehouse::etcd {

// 3'004'023 for the version "3.4.23" of a StatusResponse; 0 if it is malformed.
inline int64_t version_number(std::string_view version) {
  std::array<int64_t, 3> parts{};
  const char* at = version.data();
  const char* const end = at + version.size();
  for (int64_t& part : parts) {
    const auto [next, error] = std::from_chars(at, end, part);
    if (error != std::errc() || part < 0 || part > 999) return 0;
    at = next != end && *next == '.' ? next + 1 : end;
  }
  return parts[0] * 1'000'000 + parts[1] * 1'000 + parts[2];
}

// Before 3.4.31 and 3.5.13, the response can overtake the events that it covers.
inline bool has_reliable_progress(int64_t version) {
  return version >= 3'005'013 || (version >= 3'004'031 && version < 3'005'000);
}
inline bool has_reliable_progress(std::string_view version) {
  return has_reliable_progress(version_number(version));
}

}  // namespace gatehouse::etcd
