// BackgroundPool: work that blocks or takes long - hashing a database, streaming a snapshot - away
// from the event loops.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <functional>

#include "common/base/mutex.h"
#include "common/env/executor.h"

namespace gatehouse::env {

class BackgroundPool {
 public:
  virtual ~BackgroundPool() = default;
  // Any thread. Afterwards `then` runs on the executor, which must outlive the work.
  virtual void run(Executor& executor, std::function<void()> work, std::function<void()> then) = 0;
};

// A thread for each piece of work; a program does little of it, and a bound keeps clients from
// doing much.
class BackgroundThreads final : public BackgroundPool {
 public:
  static constexpr size_t kMaxThreads = 16;

  BackgroundThreads() = default;
  ~BackgroundThreads() override { wait(); }
  BackgroundThreads(const BackgroundThreads&) = delete;
  BackgroundThreads& operator=(const BackgroundThreads&) = delete;

  // Beyond kMaxThreads work waits for its turn.
  void run(Executor& executor, std::function<void()> work, std::function<void()> then) override;

  // Until nothing is under way.
  void wait();

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  size_t started_ GUARDED_BY(mutex_) = 0;  // threads that have not ended
  size_t running_ GUARDED_BY(mutex_) = 0;  // of them, those at work
};

}  // namespace gatehouse::env
