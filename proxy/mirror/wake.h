// Wake: how one loop tells another that there is something to look at. However often it rings
// before the other loop gets to it, that loop is woken once. Wakes: all who want to know of a thing.
#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"

namespace gatehouse::mirror {

class Wake : public std::enable_shared_from_this<Wake> {
 public:
  // `callback` is called on the executor, until close() has returned.
  Wake(env::Executor& executor, UniqueFunction<void()> callback)
      : executor_(&executor), callback_(std::move(callback)) {}

  // Any thread. What the caller wrote before is seen by the callback.
  void ring() {
    if (posted_.exchange(true, std::memory_order_acq_rel)) return;
    const MutexLock lock(mutex_);
    if (executor_ == nullptr) return;
    executor_->post([self = shared_from_this()] {
      // An exchange also acquires the writes of callers that found the flag set.
      self->posted_.exchange(false, std::memory_order_acq_rel);
      if (self->callback_) self->callback_();
    });
  }

  // On the executor's thread, not within the callback.
  void close() {
    callback_ = nullptr;
    const MutexLock lock(mutex_);
    executor_ = nullptr;
  }

 private:
  Mutex mutex_;
  env::Executor* executor_ GUARDED_BY(mutex_);
  UniqueFunction<void()> callback_;    // only on the executor's thread
  std::atomic<bool> posted_{false};
};

// Thread: any.
class Wakes {
 public:
  void add(const std::shared_ptr<Wake>& wake) {
    const MutexLock lock(mutex_);
    wakes_.push_back(wake);
  }
  void remove(const std::shared_ptr<Wake>& wake) {
    const MutexLock lock(mutex_);
    std::erase(wakes_, wake);
  }
  void ring() {
    const MutexLock lock(mutex_);
    for (const std::shared_ptr<Wake>& wake : wakes_) wake->ring();
  }

 private:
  Mutex mutex_;
  std::vector<std::shared_ptr<Wake>> wakes_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::mirror
