#include "common/env/background_pool.h"

#include <thread>
#include <utility>

namespace gatehouse::env {

void BackgroundThreads::wait() {
  MutexLock lock(mutex_);
  changed_.wait(lock, [this]() REQUIRES(mutex_) { return started_ == 0; });
}

void BackgroundThreads::run(Executor& executor, std::function<void()> work,
                            std::function<void()> then) {
  {
    const MutexLock lock(mutex_);
    ++started_;
  }
  std::thread([this, &executor, work = std::move(work), then = std::move(then)]() mutable {
    {
      MutexLock lock(mutex_);
      changed_.wait(lock, [this]() REQUIRES(mutex_) { return running_ < kMaxThreads; });
      ++running_;
    }
    work();
    work = nullptr;
    executor.post(std::move(then));
    // The last touch of this object: with the lock, so that the destructor cannot be past it.
    const MutexLock lock(mutex_);
    --running_;
    --started_;
    changed_.notify_all();
  }).detach();
}

}  // namespace gatehouse::env
