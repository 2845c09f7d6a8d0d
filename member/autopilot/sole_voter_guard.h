// SoleVoterGuard: stops a member that runs on a copy from the time when it was the only voter.
//
// Such a copy asks nobody for a vote, but the members that were added later keep dialing it.
// Nothing commits without a sole voter, so a caller of the same history that it has never added, or
// that has applied an entry which it lacks, proves that its ID has run on other data. The member
// listens for callers before it campaigns, and for as long as it leads alone.
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "member/peers/history_reports.h"
#include "member/peers/peers.h"

namespace gatehouse::autopilot {

class SoleVoterGuard {
 public:
  // All references outlive the guard. The cluster's history is known.
  struct Deps {
    replica::Replica& replica;
    const membership::Cluster& cluster;
    member::Peers& peers;
    uint64_t dial_timeout_ms = 0;
    bool known_copy = false;
  };

  // Before the replica starts.
  SoleVoterGuard(env::Executor& executor, const Deps& deps, log::Logger logger);

  // Why this member does not campaign, with the remedy; or empty.
  const std::string& obstacle() const { return obstacle_; }

 private:
  const raft::Log& raft_log() const { return deps_.replica.pump().core().log(); }
  bool is_alone() const;
  bool has_known(uint64_t id) const;
  membership::Landmarks own_landmarks() const;

  void tick();
  void end_round();
  void judge(const transport::Caller& caller, const member::PeerHistory& answer);
  void keep_data(const transport::Caller& caller);

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  const uint64_t last_index_at_start_;
  const uint64_t listen_until_ms_;
  bool ended_ = false;
  std::set<uint64_t> descendants_;  // callers whose logs continue from this run
  std::set<uint64_t> unanswered_;   // callers that did not answer the last question
  std::string obstacle_;
  transport::FanOut fan_out_;
  env::Timer timer_{executor_, [this] { tick(); }};
};

}  // namespace gatehouse::autopilot
