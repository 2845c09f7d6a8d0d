// VoteGuard: keeps a member that was started on an older copy of its data from electing a leader
// that lacks acknowledged writes.
//
// Not every copy can be detected, so after every start a member distrusts its own log. Until it has
// caught up, it supports only candidates, including itself, whose log is at least as recent as that
// of every voter that it can reach. A known copy supports nobody unless those voters are enough to
// hold every acknowledged write. An assumed copy also follows no leader until then, and as a sole
// voter waits for the operator.
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "member/autopilot/copy_detector.h"
#include "member/autopilot/survey.h"
#include "member/replica/replica.h"

namespace gatehouse::autopilot {

class VoteGuard {
 public:
  // All references outlive the guard.
  struct Deps {
    replica::Replica& replica;
    CopyDetector& copies;
    Survey survey;
    uint64_t election_timeout_ms = 0;
    const membership::Cluster& cluster;
  };

  // Before the replica starts.
  VoteGuard(env::Executor& executor, Deps deps, log::Logger logger);

  // Why this member does not vote, with the remedy; or empty.
  const std::string& obstacle() const { return obstacle_; }

 private:
  void tick();
  void on_survey(const ClusterState& state);
  void update_copy(ClusterState state);
  std::string explain_wait(const std::string& awaited) const;
  bool awaits_answer(const MemberState& peer);
  void await_catch_up();

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  const bool history_known_ = deps_.cluster.history().known();  // at the start
  raft::LogPosition committed_at_start_;
  bool accepted_ = false;                   // by the operator
  std::optional<uint64_t> forgotten_term_;  // see replica::VoteLimits
  uint64_t give_up_ms_ = UINT64_MAX;
  std::map<uint64_t, uint64_t> answer_due_ms_;  // by member ID; 0 once it has answered
  std::string obstacle_;
  env::Timer timer_{executor_, [this] { tick(); }};
  env::Timer catch_up_timer_{executor_, [this] { await_catch_up(); }};
};

}  // namespace gatehouse::autopilot
