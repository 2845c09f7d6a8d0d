// A typed constant for each RPC, such as client::kRange. CMakeLists.txt generates them from
// proto/rpc.proto; their properties are in etcd/rpcs.h.
#pragma once

#include "proto/rpc.pb.h"

namespace gatehouse::client {

template <typename Request, typename Response>
struct Method {
  const char* path;
};

#include "etcd/client/methods.inc"

}  // namespace gatehouse::client
