// Recognizes a member's refusal to let a caller read keys. Pure.
#pragma once

#include "common/base/status.h"
#include "etcd/access/credentials.h"

namespace gatehouse::keys {

// Whether a member refused a call because of its credentials or permissions.
inline bool is_denial(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kUnauthenticated || etcd::is_token_error(status.message());
}

}  // namespace gatehouse::keys
