// Requests that are too large for the memory of this process even when it is idle, which a raised
// --max-request-bytes can admit. Unlike client_memory::refusal(), their error invites no retry.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <string>

#include "common/base/client_memory.h"
#include "common/base/status.h"

namespace gatehouse::client_memory {

// A twelfth of the memory by default. Consecutive writes take up to twelve times the size of one.
inline size_t max_request_bytes() { return max_bytes() / 4; }

inline Status request_too_large() {
  return resource_exhausted(
      "gatehouse: request is too large for this server's memory, which allows " +
      std::to_string(max_request_bytes()) + " bytes; send a smaller request or add memory");
}

// The error for a request that finds no room after this many of its bytes have arrived.
inline Status refusal_of_request(size_t bytes) {
  return bytes > max_request_bytes() ? request_too_large() : refusal();
}

}  // namespace gatehouse::client_memory
