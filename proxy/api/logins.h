// The Authenticate method. A login costs a member tens of milliseconds of CPU, and etcd's Go client
// makes one for every stream, so identical logins that wait together share one call.
//
// Each login waits in the queue like any other call, with its own deadline and in its own client's
// turn. The first to be sent takes the identical ones along, and all get its answer. It continues
// while any of them is left. A login never joins a call that has been sent, because the password
// may have changed since. Nothing is kept once the logins have ended.
//
// Thread: the upstream's loop. Loops and routes share no logins.
#pragma once

#include "common/rpc/server.h"
#include "proxy/api/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

// The upstream is that of the loop on which `server` serves, and outlives it.
void add_logins(rpc::Server& server, upstream::Upstream& upstream, UpstreamLimits limits);

}  // namespace gatehouse::proxy::api
