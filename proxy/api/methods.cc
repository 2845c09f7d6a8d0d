#include "proxy/api/methods.h"

#include <vector>

#include "etcd/rpcs.h"

namespace gatehouse::proxy::api {

namespace {

rpc::MethodKind method_kind(etcd::RpcKind kind) {
  switch (kind) {
    case etcd::RpcKind::kUnary:
      return rpc::MethodKind::kUnary;
    case etcd::RpcKind::kServerStream:
      return rpc::MethodKind::kServerStream;
    case etcd::RpcKind::kBidiStream:
      break;
  }
  return rpc::MethodKind::kBidiStream;
}

}  // namespace

std::span<const Rpc> all_rpcs() {
  static const std::vector<Rpc> rpcs = [] {
    std::vector<Rpc> all;
    for (const etcd::Rpc& rpc : etcd::all_rpcs()) {
      all.push_back(
          {.service = rpc.service(),
           .name = rpc.name(),
           .kind = method_kind(rpc.kind),
           .repeat = rpc.repeatable ? upstream::Repeat::kUntilAnswered : upstream::Repeat::kNever,
           .waits = rpc.waits});
    }
    return all;
  }();
  return rpcs;
}

}  // namespace gatehouse::proxy::api
