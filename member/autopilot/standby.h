// Standby: what a member does while its disk is low. If the other voters can commit without it, it
// hands over leadership and leaves Raft, so that its disk stops filling and their writes continue.
// Otherwise it takes part on its reserve, and writes are refused. See space_role().
//
// Each member decides for itself, because a disk fills too fast to wait for the coordinator.
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "member/autopilot/disk_guard.h"
#include "member/autopilot/survey.h"
#include "member/history/participant.h"
#include "member/replica/replica.h"

namespace gatehouse::autopilot {

class Standby {
 public:
  struct Deps {
    replica::Replica& replica;
    history::Participant& participant;
    const membership::Cluster& cluster;
    const backend::Backend& backend;
    const DiskGuard& disk;
    Survey survey;
    // Called after each decision: whether the cluster must refuse writes.
    std::function<void(bool)> refuse_writes;
  };

  Standby(env::Executor& executor, Deps deps, log::Logger logger);

  void on_disk_sample();

 private:
  bool leads() const;
  void set_active(bool wanted);
  void on_survey(const ClusterState& state, bool had_leader);
  void hand_over(const ClusterState& state);

  env::Executor& executor_;
  const Deps deps_;
  const log::Logger logger_;
  bool active_ = false;
  bool decided_ = false;                      // the role for the current shortage is in effect
  std::optional<uint64_t> decided_at_bytes_;  // the database's size when no decision was pending
  uint64_t next_survey_ms_ = 0;
  uint64_t next_transfer_ms_ = 0;
};

}  // namespace gatehouse::autopilot
