// LeaderWait: delays a lease request at a new leader until it has taken over the leases. As in etcd,
// the request timeout limits the wait.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "member/api/context.h"

namespace gatehouse::api {

class LeaderWait {
 public:
  LeaderWait(Context& context, std::function<void()> again)
      : context_(context), timer_(context.lane.executor(), std::move(again)) {}

  // True: `again` will be called. False: it has waited long enough.
  bool wait() {
    const uint64_t now = context_.lane.executor().now_ms();
    if (deadline_ms_ == 0) deadline_ms_ = now + context_.lane.timeout_ms();
    if (now >= deadline_ms_) return false;
    timer_.arm(kLookMs);
    return true;
  }

 private:
  static constexpr uint64_t kLookMs = 20;

  Context& context_;
  uint64_t deadline_ms_ = 0;
  env::Timer timer_;
};

}  // namespace gatehouse::api
