#include "member/replica/stall_policy.h"

#include <algorithm>

namespace gatehouse::replica {
namespace {

// The cluster must be this many times faster than the local disk.
constexpr uint64_t kOutpacedFactor = 4;
constexpr size_t kMaxSamples = 1024;
// In election timeouts.
constexpr uint64_t kTransferPause = 3;
constexpr uint64_t kDatabaseMemory = 300;
constexpr uint64_t kDatabaseHung = 30;

}  // namespace

bool StallPolicy::tick(const Observation& now) {
  ++tick_;
  const bool log = log_is_outpaced(now);
  const bool database = database_is_stuck(now);
  if (!now.leading || !(log || database) || tick_ < next_attempt_) return false;
  next_attempt_ = tick_ + kTransferPause * election_ticks_;
  return true;
}

bool StallPolicy::log_is_outpaced(const Observation& now) {
  if (!now.leading) {
    samples_.clear();
    return false;
  }
  while (!samples_.empty() &&
         (samples_.front().index <= now.durable || samples_.size() >= kMaxSamples)) {
    samples_.pop_front();
  }
  if (now.appended > (samples_.empty() ? now.durable : samples_.back().index)) {
    samples_.push_back({now.appended, tick_});
  }
  bool outpaced = false;
  for (Sample& sample : samples_) {
    if (sample.index > now.committed) break;
    const uint64_t age = tick_ - sample.appended_at + 1;
    if (sample.commit_ticks == 0) sample.commit_ticks = age;
    outpaced |= age >= std::max(election_ticks_, kOutpacedFactor * sample.commit_ticks);
  }
  return outpaced;
}

bool StallPolicy::database_is_stuck(const Observation& now) {
  if (!now.waits_for_database) {
    if (database_wait_ >= election_ticks_ / 2) {
      database_slow_until_ = tick_ + kDatabaseMemory * election_ticks_;
    }
    database_wait_ = 0;
    return false;
  }
  const uint64_t patience = tick_ < database_slow_until_ ? kDatabaseHung : 1;
  // While the log is slow as well, the comparison with the other members decides.
  const bool log_is_quick =
      samples_.empty() || tick_ - samples_.front().appended_at < election_ticks_ / 2;
  return ++database_wait_ >= patience * election_ticks_ && log_is_quick;
}

}  // namespace gatehouse::replica
