#include "proxy/queue/limit.h"

#include <algorithm>

namespace gatehouse::queue {
namespace {

constexpr uint64_t kMinDelayUs = 50'000;
// A grown credit is the work of this time, or of the allowed delay if that is longer.
constexpr uint64_t kGrownCreditUs = 300'000;
constexpr uint64_t kMaxGrowth = 64;
// Answers within this time share an entry, which bounds the number of entries.
constexpr uint64_t kResolutionUs = 1000;

}  // namespace

uint64_t Limit::Allowance::delay_us(uint64_t base_us) const {
  return std::clamp(times_base * base_us, kMinDelayUs, max_us);
}

uint64_t Limit::get(uint64_t now_us) {
  forget_old_work(now_us);
  return std::max(answered_work_ / kParts, credit_);
}

void Limit::on_answer(const Answer& answer, uint64_t now_us) {
  const uint64_t delay_us = answer.latency_us - std::min(answer.latency_us, round_trip_us_);
  // Under load, even the few calls that count as alone delay each other, so they raise the base only
  // if they have to.
  const bool slow = answer.latency_us > target_us();
  const bool measures = slow ? answer.alone || answer.harmless
                             : answer.alone && (!answer.calls_wait || delay_us < base_us_);
  if (!answer.failed && (!base_us_ || measures)) base_us_ = delay_us;
  const bool late = answer.latency_us > target_us();

  // Late work counts for less. A batch would otherwise be sent again as a whole, and be late again.
  const uint64_t work = answer.weight * kParts;
  add_work(late ? work * target_us() / answer.latency_us : work, now_us);

  const bool recovered = !answer.calls_wait && (!late || !answer.calls_remain);
  if (recovered || (late && answer.harmless)) {
    restore_credit();
  } else if (late) {
    end_credit();
  } else if (has_credit() && answer.like_waiting) {
    // The burst has proved cheap.
    const uint64_t credit_us = std::max(kGrownCreditUs, allowance_.delay_us(base_us_.value_or(0)));
    const uint64_t growth = std::min(credit_us / (delay_us + 1), kMaxGrowth);
    credit_ = std::max(credit_, answered_work_ / kParts * growth);
  }
}

void Limit::add_work(uint64_t work, uint64_t now_us) {
  forget_old_work(now_us);
  if (answered_.empty() || now_us >= answered_.back().at_us + kResolutionUs) {
    answered_.push_back({.at_us = now_us, .work = 0});
  }
  answered_.back().work += work;
  answered_work_ += work;
}

void Limit::forget_old_work(uint64_t now_us) {
  const uint64_t kept_us = target_us();
  while (!answered_.empty() && answered_.front().at_us + kept_us < now_us) {
    answered_work_ -= answered_.front().work;
    answered_.pop_front();
  }
}

}  // namespace gatehouse::queue
