// VoteGuard: keeps a member that was started on an older copy of its data from electing a leader
// that lacks acknowledged writes.
//
// A member cannot tell that its directory is a copy, so after every start it distrusts its own log.
// Until it has caught up, it supports only candidates, including itself, whose log is at least as
// recent as that of every voter that it can reach.
//
// Thread: the replica's.
#pragma once

#include <cstdint>

#include "member/autopilot/survey.h"
#include "member/replica/replica.h"

namespace gatehouse::autopilot {

class VoteGuard {
 public:
  // Before the replica starts.
  VoteGuard(env::Executor& executor, replica::Replica& replica, Survey survey,
            uint64_t election_timeout_ms);

 private:
  void tick();
  void on_survey(const ClusterState& state);

  env::Executor& executor_;
  replica::Replica& replica_;
  const Survey survey_;
  const uint64_t election_timeout_ms_;
  uint64_t give_up_ms_ = UINT64_MAX;
  env::Timer timer_{executor_, [this] { tick(); }};
};

}  // namespace gatehouse::autopilot
