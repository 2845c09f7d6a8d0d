// v3electionpb.Election: one leader at a time, who is known by a key and says something in its
// value. How the queue works: concurrency.h.
#pragma once

#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "etcd/concurrency/concurrency.h"

namespace gatehouse::concurrency {

// The handler of one Campaign call.
std::unique_ptr<rpc::ServerHandler> start_campaign(rpc::ServerCall& call, Service& service);

class ElectionService {
 public:
  // For one loop. `target` leads to KV, Watch and Lease (a LocalTarget within a member) and
  // outlives this.
  explicit ElectionService(rpc::CallTarget& target, std::function<bool()> mixed_cluster = {})
      : service_{target, {}, std::move(mixed_cluster)} {}

  // Adds Campaign, Proclaim, Leader, Observe and Resign. This outlives the server's calls.
  void add_to(rpc::Server& server);

 private:
  Service service_;
};

}  // namespace gatehouse::concurrency
