// ClusterTraffic: collects the traffic reports of the other members from their peer ports
// (POST /members/traffic: a TopRequest in, a Traffic out).
//
// Thread: the executor's.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "common/env/background_pool.h"
#include "etcd/usage/meter.h"
#include "member/membership/cluster.h"
#include "member/transport/fetch.h"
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
  ClusterTraffic(env::Executor& executor, net::Dialer& dialer, const membership::Cluster& cluster)
      : executor_(executor), dialer_(dialer), cluster_(cluster) {}

  // `request` is encoded. Without other members, `done` is called at once.
  void collect(const std::string& request, Done done);

 private:
  struct Round {
    Done done;
    std::vector<Report> reports;
    std::vector<std::unique_ptr<transport::Fetch>> fetches;
  };

  env::Executor& executor_;
  net::Dialer& dialer_;
  const membership::Cluster& cluster_;
  std::list<Round> rounds_;
};

// The other end of collect(). The meter outlives the background work.
void answer_peer(const Meter& meter, env::Executor& executor, env::BackgroundPool& background,
                 const std::string& request, transport::PeerPortHooks::Reply reply);

}  // namespace gatehouse::usage
