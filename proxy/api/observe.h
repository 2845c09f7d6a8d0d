// Election.Observe: a stream that outlasts the member it is on. The next one begins with the leader
// that there is, whom the client is told only if it has not been told of him: not of the same
// proclamation twice, and of the last one always, as a member's stream has it.
#pragma once

#include "common/rpc/server.h"
#include "proxy/api/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

// The upstream is that of the server's loop and outlives it.
void add_observe(rpc::Server& server, upstream::Upstream& upstream, UpstreamLimits limits);

}  // namespace gatehouse::proxy::api
