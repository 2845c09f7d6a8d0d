// WriteBacklog: this member's proposals that have not passed some point yet, such as being applied,
// and whether one more would pass it within its deadline. See write_admission.h.
//
// It divides their size by the pace at which they have passed lately, or by an equal share of the
// pace of all members' entries if that is more. Members that are flooded together therefore end up
// with equal shares.
//
// The pace is the cluster's capacity only while writes queue up. Nothing is refused unless the last
// write has waited through many batches of other entries, and either took much longer than the ones
// before it or exceeded the new write's deadline. A stall, an election and a slow fsync make a write
// wait through few batches, and distance makes all writes equally slow.
//
// Pure: time comes in with each call. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace gatehouse::replica {

class WriteBacklog {
 public:
  static constexpr uint64_t kNeverRefused = UINT64_MAX;

  struct Write {
    size_t lane = 0;
    uint64_t id = 0;  // rises within a lane
    size_t bytes = 0;
    uint64_t allowed_ms = kNeverRefused;  // the time until its deadline
  };

  explicit WriteBacklog(size_t lanes) : removed_ids_(lanes) {}

  // `members` is the size of the cluster.
  bool refuses(const Write& write, size_t members, uint64_t now_us);
  // The write is proposed. It is part of the backlog whether or not its client stays.
  void add(const Write& write, uint64_t now_us);
  bool empty() const { return pending_.empty(); }

  // An entry that any member has proposed has passed. While empty(), this and the next two calls
  // may be omitted.
  void on_entry(size_t bytes) { passed_ += weight_of(bytes); }
  // A write of this member has passed. Those added before it have passed too, or are lost.
  void on_own_write(size_t lane, uint64_t id);
  // Follows the two calls above for all entries that have passed together.
  void end_batch(uint64_t now_us);

 private:
  struct Pending {
    size_t lane;
    uint64_t id;
    uint64_t weight;
    uint64_t added_us;
  };
  // The totals at the end of a batch.
  struct Step {
    uint64_t at_us;
    uint64_t passed;
    uint64_t own_passed;
    uint64_t latency_us;
  };
  // In weight per microsecond.
  struct Pace {
    double cluster;
    double own;
    bool latency_rises;
  };

  // An entry costs something even if it is empty.
  static uint64_t weight_of(size_t bytes) { return bytes + 256; }

  bool would_be_late(const Write& write, size_t members, uint64_t now_us);
  Pace measure_pace() const;
  void remove_oldest();

  std::deque<Pending> pending_;  // oldest first
  uint64_t pending_weight_ = 0;
  std::vector<uint64_t> removed_ids_;  // the last one of each lane
  uint64_t passed_ = 0;                // the weight of all entries so far
  uint64_t own_passed_ = 0;
  uint64_t passed_before_batch_ = 0;
  std::optional<uint64_t> batch_added_us_;  // of the last own write in the current batch

  // Of the last own write that has passed. Forgotten when nothing is pending.
  uint64_t latency_us_ = 0;
  uint64_t measured_us_ = 0;
  size_t steps_waited_ = 0;
  std::deque<Step> steps_;    // since it was added
  std::optional<Pace> pace_;  // of steps_, computed on demand

  uint64_t refusing_until_us_ = 0;
  uint64_t longest_refused_ms_ = 0;  // Write::allowed_ms, since the refusals began
};

}  // namespace gatehouse::replica
