// FounderGuard: stops a sole voter that has founded its cluster a second time.
//
// The only member of --initial-cluster has nobody to wait for, so it founds a new history if it is
// wiped while the members that joined it are down. They dial it when they return. Once they have a
// quorum, this member is the minority, although its own configuration does not say so.
//
// Thread: the replica's.
#pragma once

#include "member/autopilot/poll.h"
#include "member/peers/history_reports.h"
#include "member/peers/peers.h"

namespace gatehouse::autopilot {

class FounderGuard {
 public:
  // All outlive the guard.
  struct Deps {
    const member::Options& options;
    replica::Replica& replica;
    const membership::Cluster& cluster;
    member::Peers& peers;
  };

  FounderGuard(env::Executor& executor, const Deps& deps, log::Logger logger);

 private:
  bool is_sole_founder() const;
  void tick();
  void yield_to(const Poll::Target& rival);

  const Deps deps_;
  const log::Logger logger_;
  const uint64_t timeout_ms_;
  Poll poll_;
  transport::FanOut fan_out_;
  env::Timer timer_;
};

}  // namespace gatehouse::autopilot
