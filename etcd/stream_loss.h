// Which errors a long stream is resumed after, by the proxy and by gatehousectl.
#pragma once

#include "common/base/status.h"

namespace gatehouse::etcd {

// Whether a stream ended because of its server or connection, and not because of its request. A
// member that is shutting down may report Canceled. A reset by a load balancer, such as nginx's
// after a quiet minute, appears as Internal.
inline bool is_stream_loss(const Status& status) {
  return status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kInternal ||
         status.code() == StatusCode::kCanceled;
}

}  // namespace gatehouse::etcd
