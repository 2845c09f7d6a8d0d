// Ties a program's gRPC handlers to the table in etcd/rpcs.cc.
#pragma once

#include "common/rpc/server.h"

namespace gatehouse::etcd {

// Aborts unless every row has a handler and every handler has a row, except for gRPC's health and
// reflection services. Call it after all registration.
void check_rpc_routes(const rpc::Server& server);

}  // namespace gatehouse::etcd
