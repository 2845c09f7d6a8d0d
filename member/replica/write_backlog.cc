#include "member/replica/write_backlog.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace gatehouse::replica {
namespace {

// A backlog of fewer writes is never a reason to refuse.
constexpr size_t kFewWrites = 8;
// With group commit, a write waits for at most two syncs of each disk, however slow they are, and
// not every sync commits something.
constexpr size_t kStepsToBegin = 6;
constexpr size_t kStepsToContinue = 3;
// Batches that are closer together count as one step.
constexpr uint64_t kMinStepUs = 2'000;
constexpr size_t kMaxSteps = 4096;
// A pace counts once it has been observed for this fraction of the deadline. At ten times the
// capacity, the backlog is then about as long as it may get.
constexpr uint64_t kObservedFraction = 12;
// The estimate is inexact, and a write that is a little late is wasted entirely.
constexpr uint64_t kMarginFraction = 4;
constexpr uint64_t kMaxMarginUs = 500'000;
// Refusals keep the latency from rising, so for this long they are themselves proof of a queue.
constexpr uint64_t kRefusingUs = 1'000'000;
// Only a later write reveals that the pending ones were lost, so one passes at this interval.
constexpr uint64_t kProbeUs = 1'000'000;
// Bounds the memory while nothing passes.
constexpr uint64_t kForgetUs = 30'000'000;

}  // namespace

bool WriteBacklog::refuses(const Write& write, size_t members, uint64_t now_us) {
  if (!would_be_late(write, members, now_us)) return false;
  if (now_us >= refusing_until_us_) longest_refused_ms_ = 0;
  longest_refused_ms_ = std::max(longest_refused_ms_, write.allowed_ms);
  refusing_until_us_ = now_us + kRefusingUs;
  return true;
}

void WriteBacklog::add(const Write& write, uint64_t now_us) {
  CHECK(write.lane < removed_ids_.size());
  while (!pending_.empty() && pending_.front().added_us + kForgetUs < now_us) remove_oldest();
  pending_.push_back({write.lane, write.id, weight_of(write.bytes), now_us});
  pending_weight_ += pending_.back().weight;
}

bool WriteBacklog::would_be_late(const Write& write, size_t members, uint64_t now_us) {
  if (write.allowed_ms == kNeverRefused || pending_.size() < kFewWrites) return false;
  const uint64_t allowed_us = write.allowed_ms * 1000;
  // A deadline that is too short even for an idle cluster proves nothing about longer ones.
  const bool refusing = now_us < refusing_until_us_ && write.allowed_ms <= 2 * longest_refused_ms_;
  if (latency_us_ < allowed_us / kObservedFraction ||
      steps_waited_ < (refusing ? kStepsToContinue : kStepsToBegin) ||
      now_us >= pending_.back().added_us + kProbeUs) {
    return false;
  }
  // A write that is much smaller than those of the flood adds next to nothing. If there are many
  // such writes, they lower the average until this does not hold for them.
  const uint64_t weight = weight_of(write.bytes);
  if (4 * weight * pending_.size() <= pending_weight_) return false;

  if (!pace_) pace_ = measure_pace();
  const bool recent = now_us <= measured_us_ + latency_us_;
  if (!refusing && !(recent && (pace_->latency_rises || latency_us_ > allowed_us))) return false;

  const double pace =
      std::max(pace_->own, pace_->cluster / static_cast<double>(std::max<size_t>(members, 1)));
  const uint64_t usable_us = allowed_us - std::min(allowed_us / kMarginFraction, kMaxMarginUs);
  return static_cast<double>(pending_weight_ + weight) > pace * static_cast<double>(usable_us);
}

WriteBacklog::Pace WriteBacklog::measure_pace() const {
  CHECK(steps_.size() >= kStepsToContinue);
  uint64_t longest_gap_us = 0;
  uint64_t first_latency_us = steps_.front().latency_us;
  for (size_t i = 1; i < steps_.size(); ++i) {
    longest_gap_us = std::max(longest_gap_us, steps_[i].at_us - steps_[i - 1].at_us);
    if (first_latency_us == 0) first_latency_us = steps_[i].latency_us;
  }
  // The longest gap may be a stall, so it counts as an average one.
  const Step& first = steps_.front();
  const Step& last = steps_.back();
  const auto gaps = static_cast<double>(steps_.size() - 1);
  const double span_us =
      static_cast<double>(last.at_us - first.at_us - longest_gap_us) * gaps / (gaps - 1);
  return {.cluster = static_cast<double>(last.passed - first.passed) / span_us,
          .own = static_cast<double>(last.own_passed - first.own_passed) / span_us,
          .latency_rises =
              first_latency_us != 0 && latency_us_ >= first_latency_us * 3 / 2 + longest_gap_us};
}

void WriteBacklog::on_own_write(size_t lane, uint64_t id) {
  CHECK(lane < removed_ids_.size());
  while (!pending_.empty() && removed_ids_[lane] < id) {
    own_passed_ += pending_.front().weight;
    batch_added_us_ = pending_.front().added_us;
    remove_oldest();
  }
}

void WriteBacklog::remove_oldest() {
  const Pending& oldest = pending_.front();
  removed_ids_[oldest.lane] = oldest.id;
  pending_weight_ -= oldest.weight;
  pending_.pop_front();
}

void WriteBacklog::end_batch(uint64_t now_us) {
  if (std::exchange(passed_before_batch_, passed_) == passed_) return;
  pace_.reset();
  const std::optional<uint64_t> added_us = std::exchange(batch_added_us_, std::nullopt);
  if (pending_.empty()) {
    steps_.clear();
    latency_us_ = steps_waited_ = 0;
    return;
  }
  if (added_us) {
    latency_us_ = now_us - *added_us;
    measured_us_ = now_us;
    while (!steps_.empty() && steps_.front().at_us < *added_us) steps_.pop_front();
  }
  if (steps_.empty() || now_us >= steps_.back().at_us + kMinStepUs) {
    if (steps_.size() == kMaxSteps) steps_.pop_front();
    steps_.push_back({now_us, passed_, own_passed_, latency_us_});
  }
  if (added_us) steps_waited_ = steps_.size();
}

}  // namespace gatehouse::replica
