// DiskMonitor: logs stalls of this member's disks and transfers leadership when StallPolicy says
// so.
//
// Thread: the pump's.
#pragma once

#include <cstdint>

#include "common/log/log.h"
#include "member/replica/progress.h"
#include "member/replica/pump.h"
#include "member/replica/stall_policy.h"

namespace gatehouse::replica {

class DiskMonitor {
 public:
  DiskMonitor(Progress& progress, uint64_t election_ticks, log::Logger logger);

  // Also maintains Progress::lagging.
  void tick(Pump& pump, uint64_t now_ms);
  // To a voter that is up to date, if there is one. Only on the leader.
  void transfer_leadership(Pump& pump);

 private:
  Progress& progress_;
  const log::Logger logger_;
  StallPolicy policy_;
  raft::NodeId last_target_ = raft::kNoNode;  // while this member leads
  uint64_t database_stalls_at_ms_ = Progress::kNever;
  bool behind_ = false;
  bool stalled_ = false;
};

}  // namespace gatehouse::replica
