// StallPolicy: decides when a leader should hand over because of its own disk. No I/O and no clock.
//
// A slow disk alone is no reason: if all disks are slow, every leader would hand over. The policy
// compares. For each entry it knows how long the cluster took to commit it, and for how long it has
// not been durable here. With equal disks the second is at most twice the first, because a write
// can wait for one earlier sync.
//
// The databases of other members are not visible. A leader that waits for its database hands over
// if that is unusual for it, or if the wait is very long.
#pragma once

#include <cstdint>
#include <deque>

namespace gatehouse::replica {

class StallPolicy {
 public:
  struct Observation {
    bool leading = false;
    uint64_t appended = 0;  // indexes of the log
    uint64_t durable = 0;
    uint64_t committed = 0;
    bool waits_for_database = false;
  };

  explicit StallPolicy(uint64_t election_ticks) : election_ticks_(election_ticks) {}

  // Call at every tick, in every role. True: transfer leadership now. A transfer blocks proposals,
  // so attempts are several election timeouts apart.
  bool tick(const Observation& now);

 private:
  struct Sample {
    uint64_t index;
    uint64_t appended_at;
    uint64_t commit_ticks = 0;  // rounded up; 0: not committed yet
  };

  bool log_is_outpaced(const Observation& now);
  bool database_is_stuck(const Observation& now);

  const uint64_t election_ticks_;
  uint64_t tick_ = 0;
  uint64_t next_attempt_ = 0;
  std::deque<Sample> samples_;  // entries that are not durable here, at most one for each tick
  uint64_t database_wait_ = 0;
  uint64_t database_slow_until_ = 0;  // another stall before this tick is not unusual
};

}  // namespace gatehouse::replica
