// v3lockpb.Lock: a lock that is held as long as its key lives, which is as long as its lease does.
// How the queue works: concurrency.h.
#pragma once

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "etcd/concurrency/concurrency.h"

namespace gatehouse::concurrency {

// The handler of one Lock call.
std::unique_ptr<rpc::ServerHandler> start_lock(rpc::ServerCall& call, Service& service);

class LockService {
 public:
  // For one loop. `target` leads to KV, Watch and Lease (a LocalTarget within a member) and
  // outlives this.
  explicit LockService(rpc::CallTarget& target, std::function<bool()> mixed_cluster = {})
      : service_{target, {}, std::move(mixed_cluster)} {}

  // Adds Lock and Unlock. This outlives the server's calls.
  void add_to(rpc::Server& server);

 private:
  Service service_;
};

}  // namespace gatehouse::concurrency
