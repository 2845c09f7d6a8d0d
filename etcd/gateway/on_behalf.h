// For plain HTTP paths that make a call of their own with the rights of the client that asks.
#pragma once

#include <cstdint>

#include "common/base/status.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "common/web/answer.h"

namespace gatehouse::gateway {

// With the client's address and credentials. Valid while the stream is.
rpc::CallOptions on_behalf_of(const http::ServerStream& stream, uint64_t deadline_ms);

// The HTTP status and the body that the gateway gives an error.
web::Answer error_answer(const Status& status);

}  // namespace gatehouse::gateway
