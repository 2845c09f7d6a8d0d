// Every RPC that the proxy passes on, and what it may do with each.
#pragma once

#include <span>
#include <string_view>

#include "common/rpc/server.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

struct Rpc {
  std::string_view service;
  std::string_view name;
  rpc::MethodKind kind;
  upstream::Repeat repeat;
  bool waits = false;  // for other clients, however long that takes: a stream to who balances

  upstream::CallKind call_kind() const {
    return {.stream = waits || kind != rpc::MethodKind::kUnary, .repeat = repeat};
  }
};

// All of etcd/rpcs.h.
std::span<const Rpc> all_rpcs();

}  // namespace gatehouse::proxy::api
