// A typed constant for each RPC, such as rpc::kRange. ctl/CMakeLists.txt generates them from
// proto/rpc.proto; their properties are in etcd/rpcs.h.
#pragma once

#include "ctl/client/rpc.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl::rpc {

namespace pb = etcdserverpb;

#include "ctl/methods.inc"

}  // namespace gatehouse::ctl::rpc
