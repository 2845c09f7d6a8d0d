// Waiter: waits for a result from another thread, with a time limit and cancellation. The other
// thread may deliver it late, even after the Waiter is destroyed. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <optional>
#include <string>

#include "common/base/mutex.h"
#include "common/base/status.h"

namespace gatehouse::backup {

class Waiter {
 public:
  // Calls `start` with a function that delivers the result, a Status or a Result, and waits for it.
  // `what` is the subject of the error message after a timeout or cancellation.
  template <typename T, typename Start>
  T wait(const std::string& what, uint64_t timeout_ms, Start start) {
    const auto result = std::make_shared<std::optional<T>>();
    if (!canceled()) {
      start([state = state_, result](T value) {
        const MutexLock lock(state->mutex);
        result->emplace(std::move(value));
        state->delivered.notify_all();
      });
    }
    MutexLock lock(state_->mutex);
    state_->delivered.wait_for(lock, std::chrono::milliseconds(timeout_ms),
                               [&] { return result->has_value() || state_->canceled; });
    if (result->has_value()) return std::move(**result);
    if (state_->canceled) return Status(StatusCode::kCanceled, what + ": canceled");
    return unavailable(what + ": no response in " + std::to_string(timeout_ms / 1000) + " s");
  }

  // Returns false if canceled.
  bool sleep(uint64_t duration_ms) {
    MutexLock lock(state_->mutex);
    return !state_->on_cancel.wait_for(lock, std::chrono::milliseconds(duration_ms),
                                       [this] { return state_->canceled; });
  }

  // Ends all current and future waits.
  void cancel() {
    const MutexLock lock(state_->mutex);
    state_->canceled = true;
    state_->delivered.notify_all();
    state_->on_cancel.notify_all();
  }

  bool canceled() const {
    const MutexLock lock(state_->mutex);
    return state_->canceled;
  }

 private:
  struct State {
    Mutex mutex;  // guards `canceled` and the results
    std::condition_variable delivered;  // a result, or the cancellation
    std::condition_variable on_cancel;  // separate, so that a result wakes no thread that sleeps
    bool canceled = false;
  };
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace gatehouse::backup
