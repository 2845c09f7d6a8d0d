// Progress: where this member is, told to all threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/status.h"
#include "etcd/condition.h"

namespace gatehouse::replica {

// The consequences of a damaged database; see member/integrity/monitor.h.
struct Damage {
  // Appended to the message in the member's status while `leaving` is set.
  static constexpr std::string_view kLeavingSuffix = " (about to rejoin)";

  Status error() const { return unavailable(found ? message : "database damaged: see the log"); }

  std::string message;  // with the remedy; constant once `found` is set
  std::atomic<bool> found{false};
  std::atomic<bool> refuses_clients{false};
  // Applying or committing needed damaged data and has stopped. Never reset.
  std::atomic<bool> stuck{false};
  // Other damaged members must not rely on this member's vote.
  std::atomic<bool> leaving{false};
};

// What member/history has last reported.
class Conditions {
 public:
  void set(std::vector<etcd::Condition> conditions) {
    const MutexLock lock(mutex_);
    conditions_ = std::move(conditions);
    stopped_ = !conditions_.empty() && conditions_.front().stops_member;
  }
  std::vector<etcd::Condition> all() const {
    const MutexLock lock(mutex_);
    return conditions_;
  }
  // Whether the first one stops the member.
  bool stopped() const { return stopped_.load(std::memory_order_relaxed); }

 private:
  mutable Mutex mutex_;
  std::vector<etcd::Condition> conditions_ GUARDED_BY(mutex_);
  std::atomic<bool> stopped_{false};
};

// Each value on its own is right; two read one after the other may be of different moments.
struct Progress {
  std::atomic<uint64_t> committed{0};
  std::atomic<uint64_t> applied{0};
  std::atomic<uint64_t> term{0};
  std::atomic<uint64_t> leader{0};  // 0: none known
  std::atomic<bool> is_leader{false};
  std::atomic<bool> is_learner{false};
  // This process has applied an entry of its own, and so all that preceded its start.
  std::atomic<bool> published{false};
  // Core::reads_need_no_quorum(). It goes before another member has a vote.
  std::atomic<bool> leads_alone{false};
  // Executor::now_ms() of the replica when the leader was last lost; 0: never.
  std::atomic<uint64_t> leader_lost_ms{0};

  // Applying was behind the commit index at two consecutive ticks.
  std::atomic<bool> lagging{false};
  // The Executor::now_ms() at which the oldest unfinished write to the log, or the current wait for
  // the database, counts as a stall. Times rather than flags: the writer may itself be blocked.
  static constexpr uint64_t kNever = UINT64_MAX;
  std::atomic<uint64_t> log_stalls_at_ms{kNever};
  std::atomic<uint64_t> database_stalls_at_ms{kNever};
  // The log or the database was deleted under the running member.
  std::atomic<bool> files_deleted{false};
  Damage damage;
  // It takes no part in Raft: Participation::Mode::kStandby and kLeave.
  std::atomic<bool> standby{false};
  std::atomic<bool> forked{false};
  Conditions conditions;
  // For messages; set before other threads look.
  std::string log_directory;
  std::string database_directory;

  Status files_deleted_error() const {
    return unavailable(
        "data files were deleted from " + log_directory + " or " + database_directory +
        ", or hidden by a mount; put them back, or save a snapshot before stopping this member");
  }

  bool left_raft() const { return standby || forked; }
  // It cannot serve writes or linearizable reads until an operator acts.
  bool stopped() const { return left_raft() || (conditions.stopped() && leader == 0); }
  Status stopped_error() const {
    const std::vector<etcd::Condition> all = conditions.all();
    const bool explained = !all.empty() && all.front().stops_member;
    return unavailable(explained ? all.front().text() : "this member has left Raft; see its log");
  }

  // Unavailable, with the cause, while its files cannot take the cluster's writes.
  Status disk_health(uint64_t now_ms) const {
    if (files_deleted) return files_deleted_error();
    if (left_raft()) return stopped_error();
    if (now_ms >= log_stalls_at_ms) {
      return unavailable("disk stalled: waiting for the write-ahead log in " + log_directory);
    }
    if (now_ms >= database_stalls_at_ms) {
      return unavailable("disk stalled: waiting for the database in " + database_directory);
    }
    return Status();
  }

  Status health(uint64_t now_ms) const {
    return damage.found ? damage.error() : disk_health(now_ms);
  }

  // All that was committed here before this call has been applied. False says nothing. A leader
  // knows of a commit before anybody else does: of what was acknowledged anywhere, its answer is as
  // of all.
  bool caught_up() const {
    const uint64_t until = committed.load(std::memory_order_acquire);
    return applied.load(std::memory_order_acquire) >= until;
  }
};

// etcd's bound on what is committed and not yet applied: beyond it proposals are refused.
inline constexpr uint64_t kMaxApplyBacklog = 5000;

}  // namespace gatehouse::replica
