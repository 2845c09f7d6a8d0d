#include "etcd/access/rpc_routes.h"

#include "common/base/check.h"
#include "etcd/rpcs.h"

namespace gatehouse::etcd {

void check_rpc_routes(const rpc::Server& server) {
  for (const rpc::Method& method : server.methods()) {
    CHECK_MSG(method.service.starts_with("grpc.") || find_rpc(method.path()), method.path());
  }
  for (const std::span<const Rpc> rows : {all_rpcs(), extension_rpcs()}) {
    for (const Rpc& row : rows) CHECK_MSG(server.find(row.path).ok(), row.path);
  }
}

}  // namespace gatehouse::etcd
