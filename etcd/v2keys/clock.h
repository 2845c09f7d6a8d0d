// The time of day, in which v2 says when a node ends.
#pragma once

#include <chrono>
#include <cstdint>

namespace gatehouse::v2keys {

// Milliseconds since 1970.
inline int64_t unix_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

}  // namespace gatehouse::v2keys
