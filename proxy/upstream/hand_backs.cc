#include "proxy/upstream/hand_backs.h"

#include <algorithm>

namespace gatehouse::upstream {

uint64_t HandBacks::due_ms(const Attempt& attempt, uint64_t now_ms) {
  uint64_t left_ms = 0;
  uint64_t latest_ms = UINT64_MAX;
  if (attempt.deadline_ms) {
    left_ms = std::max(*attempt.deadline_ms, now_ms) - now_ms;
    latest_ms = now_ms + left_ms - std::min(left_ms / 4, kMarginMs);
  }
  Known* const known = find_or_add(attempt.fingerprint, now_ms);
  if (known == nullptr) return latest_ms;

  uint64_t waited_ms = now_ms - known->first_ms;
  if (attempt.deadline_ms) {
    known->timeout_ms = std::max(known->timeout_ms, left_ms);
    waited_ms = std::min(waited_ms, known->timeout_ms - left_ms);
  }
  const uint64_t hold_ms =
      std::max(waited_ms < kNewMs ? 0 : 3 * waited_ms, attempt.connecting ? kNewMs : 0);
  const uint64_t due = std::min(now_ms + hold_ms, latest_ms);
  known->expires_ms = std::max(known->expires_ms, due + kReturnMs);
  return due;
}

HandBacks::Known* HandBacks::find_or_add(size_t fingerprint, uint64_t now_ms) {
  if (now_ms >= next_sweep_ms_) {
    next_sweep_ms_ = now_ms + kReturnMs;
    std::erase_if(calls_, [now_ms](const auto& each) { return each.second.expires_ms <= now_ms; });
  }
  if (calls_.size() == kMaxCalls && !calls_.contains(fingerprint)) return nullptr;
  Known& known = calls_[fingerprint];
  if (known.expires_ms <= now_ms) known = {.first_ms = now_ms};
  return &known;
}

}  // namespace gatehouse::upstream
