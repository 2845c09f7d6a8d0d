#include "common/rpc/stall_timer.h"

#include <string>
#include <utility>

#include "common/base/limit.h"

namespace gatehouse::rpc {

StallTimer::StallTimer(env::Executor& executor, uint64_t timeout_ms, Expired expired, Tick tick)
    : timeout_ms_(timeout_ms),
      expired_(std::move(expired)),
      tick_(std::move(tick)),
      timer_(executor, [this] { on_tick(); }) {}

void StallTimer::blocked() {
  blocked_ms_ = 0;
  if (!timer_.armed()) timer_.arm(kTickMs);
}

void StallTimer::on_tick() {
  if (tick_ && tick_()) costly_ms_ += kTickMs;
  if (blocked_ms_) *blocked_ms_ += kTickMs;
  const bool stalled = blocked_ms_.value_or(0) > timeout_ms_;
  if (timeout_ms_ == 0 || (!stalled && costly_ms_ <= 2 * timeout_ms_)) return timer_.arm(kTickMs);
  count_reached(Limit::kResponseTime);
  Expired expired = std::move(expired_);
  expired(resource_exhausted(std::string("gatehouse: response canceled because the client ") +
                             (stalled ? "stopped reading it" : "read it too slowly") +
                             "; request fewer keys or raise --response-stall-timeout"));
}

}  // namespace gatehouse::rpc
