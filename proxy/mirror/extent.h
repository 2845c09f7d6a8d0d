// Extent: the keys that a mirror holds. Pure.
#pragma once

#include <compare>
#include <string>

namespace gatehouse::mirror {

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
