// What browsers' WebSocket and EventSource cannot say in headers, and a request made for them.
#pragma once

#include "common/http/headers.h"

namespace gatehouse::gateway {

// The POST that stands for such a GET: the same path, and who asks: a token in the cookie `token`,
// as the second subprotocol of a WebSocket after "Bearer", or in Authorization.
http::RequestHead post_for(const http::RequestHead& get);

}  // namespace gatehouse::gateway
