// Extent: the keys that a mirror holds. Pure.
#pragma once

#include <compare>
#include <cstddef>
#include <string>

namespace gatehouse::mirror {

// What an automatic mirror may cost the members before it has saved them anything. It is also
// about what a connection carries in the time of one round trip.
inline constexpr size_t kSmallBytes = size_t{64} << 10;
// What a call costs beside its response.
inline constexpr size_t kCallBytes = 100;

// Two extents are either nested or disjoint, which MirrorList::find() relies on.
struct Extent {
  std::string prefix;    // "" is the whole key space
  bool one_key = false;  // only the key that equals `prefix`

  bool has(const Extent& other) const {
    return one_key ? other == *this : other.prefix.starts_with(prefix);
  }
  friend auto operator<=>(const Extent&, const Extent&) = default;
};

}  // namespace gatehouse::mirror
