#include "member/replica/disk_monitor.h"

#include <utility>

#include "common/base/hex.h"
#include "member/schema/member_json.h"

namespace gatehouse::replica {

DiskMonitor::DiskMonitor(Progress& progress, uint64_t election_ticks, log::Logger logger)
    : progress_(progress), logger_(std::move(logger)), policy_(election_ticks) {}

void DiskMonitor::tick(Pump& pump, uint64_t now_ms) {
  const bool behind = !progress_.caught_up();
  progress_.lagging = std::exchange(behind_, behind) && behind;

  const Status health = progress_.disk_health(now_ms);
  const bool was_stalled = std::exchange(stalled_, !health.ok());
  // The other causes have their own messages.
  if (stalled_ && !was_stalled && !progress_.left_raft() && !progress_.files_deleted) {
    LOG_WARN_LIMITED(logger_, "disk stalled for an election timeout", {"error", health.message()});
  } else if (was_stalled && !stalled_) {
    LOG_INFO_LIMITED(logger_, "disk is no longer stalled");
  }

  // A series of short waits is ordinary back-pressure; only one and the same wait counts.
  const uint64_t wait = progress_.database_stalls_at_ms;
  const bool same_wait = std::exchange(database_stalls_at_ms_, wait) == wait;
  const raft::Log& log = pump.core().log();
  const StallPolicy::Observation now{.leading = pump.core().role() == raft::Role::kLeader,
                                     .appended = log.last_index(),
                                     .durable = log.stable_index(),
                                     .committed = log.committed(),
                                     .waits_for_database = same_wait && wait != Progress::kNever};
  if (!now.leading) last_target_ = raft::kNoNode;
  if (policy_.tick(now)) transfer_leadership(pump);
}

void DiskMonitor::transfer_leadership(Pump& pump) {
  const raft::Core& core = pump.core();
  if (core.transfer_target() != raft::kNoNode) return;
  raft::NodeId target = raft::kNoNode;
  for (const raft::Progress& member : core.tracker().members()) {
    if (member.id == core.id() || member.is_learner || member.match < core.log().committed())
      continue;
    // The last target did not take over: prefer any other.
    if (target == raft::kNoNode || target == last_target_) target = member.id;
  }
  if (target == raft::kNoNode) return;
  LOG_WARN(logger_, "transferring leadership because the local disk does not keep up",
           {"transferee-member-id", to_hex(target)});
  last_target_ = target;
  pump.transfer_leader(target);
}

}  // namespace gatehouse::replica
