// StallTimer: ends a large response whose client has stopped reading.
//
// It expires when the sender has been blocked for the timeout without a break. A client could avoid
// that by reading a trickle, so it also expires when the response has been costly to others for
// twice the timeout.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/status.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"

namespace gatehouse::rpc {

class StallTimer {
 public:
  static constexpr uint64_t kTickMs = 100;

  // Receives the status to end the call with. May destroy the timer.
  using Expired = UniqueFunction<void(const Status& why)>;
  // Called every kTickMs from the first blocked() on, so that the sender can release what it no
  // longer needs. Returns whether what it still holds is costly to others.
  using Tick = UniqueFunction<bool()>;

  // A timeout of 0 never expires.
  StallTimer(env::Executor& executor, uint64_t timeout_ms, Expired expired, Tick tick = {});

  // The sender waits for the client from now on. Restarts the timeout.
  void blocked();
  // The sender waits for something else.
  void unblocked() { blocked_ms_.reset(); }
  void stop() { timer_.cancel(); }

 private:
  void on_tick();

  const uint64_t timeout_ms_;
  Expired expired_;
  Tick tick_;
  // Counted in ticks, so that a pause of this process is not held against the client.
  std::optional<uint64_t> blocked_ms_;
  uint64_t costly_ms_ = 0;
  env::Timer timer_;
};

}  // namespace gatehouse::rpc
