// ResetPacer: keeps a client's cancellations within the server's budget (FloodBudgets::resets).
//
// A proxy passes on the cancellations of all its clients over one connection, which the server would
// end if one of them canceled too much. The server counts only the resets of young streams. Beyond
// half of its budget, a reset is therefore postponed until its stream is too old to count.
//
// Pure: time comes in with each call.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "common/http/flood_guard.h"

namespace gatehouse::http {

class ResetPacer {
 public:
  // The margin is for a request that takes longer to arrive than its reset.
  static constexpr uint64_t kDelayMs = FloodGuard::kRapidResetMs * 3 / 2;

  explicit ResetPacer(RateBudget server) : budget_({server.burst / 2, server.per_second / 2}) {}

  // False if the stream may be reset now. Otherwise take_due() returns it later.
  bool postpone(int32_t stream, uint64_t opened_ms, uint64_t now_ms) {
    if (now_ms - opened_ms >= kDelayMs || budget_.take(now_ms)) return false;
    postponed_.push_back({stream, now_ms + kDelayMs});
    return true;
  }

  std::optional<int32_t> take_due(uint64_t now_ms) {
    if (postponed_.empty() || postponed_.front().due_ms > now_ms) return std::nullopt;
    const int32_t stream = postponed_.front().stream;
    postponed_.pop_front();
    return stream;
  }

  std::optional<uint64_t> next_due_ms() const {
    return postponed_.empty() ? std::nullopt : std::optional(postponed_.front().due_ms);
  }

 private:
  struct Postponed {
    int32_t stream;
    uint64_t due_ms;
  };

  RateLimit budget_;
  std::deque<Postponed> postponed_;
};

}  // namespace gatehouse::http
