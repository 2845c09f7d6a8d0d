// Giving back the memory of a string that serves as a buffer. Neither clear() nor the assignment
// of an empty string does that.
#pragma once

#include <cstddef>
#include <string>

namespace gatehouse {

// What a buffer of one connection or stream may keep between uses: there are thousands of them.
inline constexpr size_t kIdleBufferBytes = size_t{4} * 1024;

inline void free_buffer(std::string& buffer) { std::string().swap(buffer); }

// Empties it for its next use, and frees it if it has grown past `kept_bytes`.
inline void recycle_buffer(std::string& buffer, size_t kept_bytes = kIdleBufferBytes) {
  buffer.clear();
  if (buffer.capacity() > kept_bytes) free_buffer(buffer);
}

}  // namespace gatehouse
