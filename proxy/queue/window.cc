#include "proxy/queue/window.h"

#include <algorithm>
#include <utility>

#include "proxy/queue/demand.h"

namespace gatehouse::queue {
namespace {

constexpr uint32_t kTimedCalls = 8;
// One round divides the size by at most this, because it may have been a stall.
constexpr uint64_t kMaxCut = 8;
// A drain costs about one latency of throughput, so slow calls drain less often.
constexpr uint64_t kMinPeriodUs = 2'000'000;
constexpr uint64_t kMaxPeriodUs = 8'000'000;
constexpr uint64_t kLatenciesPerPeriod = 16;
// A round whose calls hang is given up after this long.
constexpr uint64_t kMaxRoundUs = 10'000'000;
// Beyond this delay, deadlines and leases are at risk, and the calls may add only a little.
constexpr uint64_t kHarmfulUs = 300'000;
// Under a steady load, the base is at most this many times the delay of a lucky round.
constexpr uint64_t kMaxSpread = 4;
// A call that is answered this soon has cost the member little more than its bytes.
constexpr uint64_t kQuickUs = 3000;

}  // namespace

// A share of the base is allowed too. A member divides itself in proportion to what each client has
// in flight, so a fixed allowance would leave nearly everything to a client that bypasses the proxy.
uint64_t Window::allowed_us() const {
  const uint64_t base_us = std::min(base_us_, max_base_us_);
  return std::max(base_us * 5 / 4 + kTargetUs + link_allowance_us(),
                  std::min(base_us * 5 / 2, kHarmfulUs));
}

// On a long link, calls travel in bursts. A member that may not queue a burst is idle between them.
uint64_t Window::link_allowance_us() const { return std::min(round_trip_us_, kHarmfulUs / 2); }

void Window::begin_period(uint64_t in_flight, uint64_t now_us) {
  const uint64_t latency_us = round_trip_us_ + std::min(base_us_, drained_base_us_);
  uint64_t period_us = kMinPeriodUs;
  while (period_us < std::min(kMaxPeriodUs, kLatenciesPerPeriod * latency_us)) period_us *= 2;
  next_drain_us_ = (now_us / period_us + 1) * period_us;
  const uint64_t pending_us = timing_.sent > 0 ? now_us - timing_.began_us : 0;
  if (pending_us > kMaxRoundUs) next_round();
  const bool delayed = delay_us_ > kTargetUs / 2 + link_allowance_us() ||
                       pending_us > round_trip_us_ + kTargetUs + link_allowance_us();
  if (drain_ || !delayed || (in_flight <= kMinSize && !full_)) return;
  next_round();
  drain_ = Drain{.began_us = now_us,
                 .min_us = delay_us_ - std::min(delay_us_, drained_base_us_),
                 .in_flight = in_flight};
}

Window::Round Window::on_sent(uint64_t in_flight, uint32_t weight, bool more_wait,
                              uint64_t now_us) {
  const uint64_t total = in_flight + weight;
  timing_.peak_in_flight = std::max(timing_.peak_in_flight, total);
  timing_.loaded = timing_.loaded || (in_flight > 0 && total > kMinSize);
  if (timing_.sent == kTimedCalls || timing_.ended > 0) return 0;
  // The first calls of a burst would not show the delay of a full window.
  if (more_wait && 4 * (total + weight) <= 3 * limit() && !drain_) return 0;
  // Other windows take about one delay to empty too.
  if (drain_ && (in_flight > kDrainSize || now_us < drain_->began_us + drain_->min_us)) return 0;
  if (timing_.sent++ == 0) timing_.began_us = now_us;
  timing_.sample_in_flight = std::max(timing_.sample_in_flight, total);
  timing_.heaviest = std::max<uint64_t>(timing_.heaviest, weight);
  return round_;
}

void Window::on_answer(Round round, const Answer& answer) {
  if (round != round_) return;
  ++timing_.answered;
  timing_.abandoned = timing_.abandoned || answer.abandoned;
  timing_.total_delay_us += answer.delay_us;
  const uint64_t small_size = kInitialSize * answer.weight / weight_of(answer.response_bytes);
  timing_.small_size = std::min(timing_.small_size, answer.typical ? small_size : 0);
  end_call();
}

void Window::on_no_answer(Round round) {
  if (round == round_) end_call();
}

void Window::end_call() {
  if (++timing_.ended < timing_.sent) return;
  measured_ = measured_ || timing_.answered > 0;
  if (timing_.answered > 0) drain_ ? end_drain() : end_round();
  next_round();
}

void Window::end_drain() {
  // The time that the window took to empty shows its delay too, if the last round does not.
  const uint64_t loaded_us =
      std::max(round_trip_us_ + delay_us_, timing_.began_us - drain_->began_us);
  delay_us_ = timing_.total_delay_us / timing_.answered;
  // Beside another client's load, a single measurement can be far too low.
  const uint64_t former_us = drained_base_us_ != 0 ? drained_base_us_ * 3 / 4 : delay_us_ * 3 / 2;
  base_us_ = std::max(delay_us_, std::min(base_us_, former_us));
  drained_base_us_ = delay_us_;
  const uint64_t fitting =
      drain_->in_flight * allowed_latency_us() / std::max<uint64_t>(loaded_us, 1);
  if (fitting < drain_->in_flight) size_ = std::max(kMinSize, std::min(size_, fitting));
  cut_.reset();
}

void Window::end_round() {
  const uint64_t former_us = std::exchange(delay_us_, timing_.total_delay_us / timing_.answered);
  const std::optional<Cut> cut = std::exchange(cut_, std::nullopt);
  if (cut && !timing_.abandoned && delay_us_ >= cut->delay_us * 3 / 4 &&
      delay_us_ <= std::min(cut->delay_us * 3 / 2, max_base_us_)) {
    // Holding calls back has made no difference, so the delay is not theirs.
    base_us_ = delay_us_;
    size_ = cut->size;
    return;
  }
  update_base();
  if (delay_us_ > allowed_us()) {
    // One slow round may be a pause of the member.
    if (former_us > allowed_us() || delay_us_ > 3 * allowed_us()) shrink();
    return;
  }
  if (!ever_cut_ && timing_.sample_in_flight >= kUnknownWeight && delay_us_ < kTargetUs) open();
  if (std::exchange(full_, false)) grow();
}

void Window::update_base() {
  if (timing_.loaded) {
    base_us_ = std::min(base_us_, kMaxSpread * delay_us_);
  } else if (full_) {
    // The window cannot hold back more. Until a drain shows the share of other windows in the delay,
    // it is taken for base.
    if (drained_base_us_ == 0)
      base_us_ = std::max(base_us_, std::min(delay_us_, kHarmfulUs * 2 / 5));
  } else {
    base_us_ = delay_us_;
  }
}

// Calls of unknown cost have proved cheap. Doubling the window from four would take a burst of them
// many round trips, so the longer those are, the more delay is risked once.
void Window::open() {
  constexpr uint64_t kRoundTripsAtStake = 16;
  constexpr uint64_t kMaxRiskUs = 500'000;
  const uint64_t risk_us = std::min(kRoundTripsAtStake * round_trip_us_, kMaxRiskUs);
  const uint64_t affordable =
      delay_us_ < kQuickUs ? UINT64_MAX : timing_.sample_in_flight * risk_us / delay_us_;
  size_ = std::max(size_, std::min(timing_.small_size, affordable));
}

void Window::shrink() {
  const uint64_t used = std::min(size_, timing_.peak_in_flight);
  const uint64_t fitting = used * allowed_latency_us() / (round_trip_us_ + delay_us_);
  const uint64_t size = std::max({kMinSize, used / kMaxCut, fitting});
  if (2 * std::max(size, timing_.heaviest) <= used) cut_ = Cut{size_, delay_us_};
  size_ = size;
  ever_cut_ = true;
  full_ = false;
}

void Window::grow() {
  const uint64_t used = timing_.sample_in_flight;
  const uint64_t fitting = used * allowed_latency_us() / (round_trip_us_ + delay_us_ + 1);
  // On a long link, the two latencies are close to each other even if nothing is queued.
  // So are they with a long base, where a window of one call could never grow by a whole one.
  const bool unqueued =
      delay_us_ < allowed_us() / 4 || (base_us_ > kHarmfulUs / 2 && delay_us_ < base_us_ * 9 / 8);
  size_ = std::max(size_, unqueued ? 2 * used : std::min(2 * used, fitting));
}

void Window::next_round() {
  ++round_;
  timing_ = {};
  drain_.reset();
}

void Window::on_idle() {
  drained_base_us_ = 0;
  ever_cut_ = false;
  cut_.reset();
  full_ = false;
  next_round();
}

}  // namespace gatehouse::queue
