// Recognizes the error for a message that is too large (framing.h, gzip.h). Pure.
#pragma once

#include "common/base/status.h"

namespace gatehouse::rpc {

// Whether a call has failed because its response exceeded CallOptions::max_receive_bytes. Servers
// use the same code for overload.
inline bool is_too_large(const Status& status) {
  return status.code() == StatusCode::kResourceExhausted &&
         status.message().starts_with("grpc: received message");
}

}  // namespace gatehouse::rpc
