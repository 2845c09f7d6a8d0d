// ClusterTraffic: collects the traffic reports of the other members from their peer ports
// (POST /members/traffic: a TopRequest in, a Traffic out).
//
// Thread: the executor's.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/env/background_pool.h"
#include "etcd/usage/meter.h"
#include "member/membership/cluster.h"
#include "member/transport/fan_out.h"
#include "member/transport/peer_port.h"

namespace gatehouse::usage {

class ClusterTraffic {
 public:
  struct Report {
    std::string member;
    Result<std::string> traffic;  // encoded
  };
  using Done = std::function<void(std::vector<Report>)>;

  // All arguments outlive it. Destroying it cancels the callbacks.
  ClusterTraffic(env::Executor& executor, transport::ConnectionPool& pool,
                 const membership::Cluster& cluster)
      : cluster_(cluster), fan_out_(executor, pool) {}

  // `request` is encoded. `done` runs in a later turn.
  void collect(const std::string& request, Done done);

 private:
  const membership::Cluster& cluster_;
  transport::FanOut fan_out_;
};

// The other end of collect(). The meter outlives the background work.
void answer_peer(const Meter& meter, env::Executor& executor, env::BackgroundPool& background,
                 const std::string& request, transport::PeerPortHooks::Reply reply);

}  // namespace gatehouse::usage
