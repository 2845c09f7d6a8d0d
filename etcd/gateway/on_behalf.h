// For plain HTTP paths that make a call of their own with the rights of the client that asks.
#pragma once

#include "common/base/status.h"
#include "common/web/answer.h"

namespace gatehouse::gateway {

// The HTTP status and the body that the gateway gives an error.
web::Answer error_answer(const Status& status);

}  // namespace gatehouse::gateway
