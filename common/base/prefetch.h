// Asking for memory before it is read, so that cache misses overlap.
#pragma once

#include <cstddef>

namespace gatehouse {

inline constexpr size_t kCacheLineBytes = 64;

// Any address will do. Inlined, as its callers must be that do nothing else: GCC takes such a call
// for one without effect and drops it.
[[gnu::always_inline]] inline void prefetch_lines(const void* begin, size_t bytes) {
  for (size_t at = 0; at < bytes; at += kCacheLineBytes) {
    __builtin_prefetch(static_cast<const char*>(begin) + at);
  }
}

}  // namespace gatehouse
