// BackgroundPool: work that blocks or takes long - hashing a database, streaming a snapshot - away
// from the event loops.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <thread>

#include "common/base/mutex.h"
#include "common/env/executor.h"

namespace gatehouse::env {

class BackgroundPool {
 public:
  virtual ~BackgroundPool() = default;
  // Any thread. Afterwards `then` runs on the executor, which must outlive the work.
  virtual void run(Executor& executor, std::function<void()> work, std::function<void()> then) = 0;
};

// Lets event loops go before the calling thread where they compete for a core. For good.
void lower_thread_priority();

// Threads that start when there is work and end when there has been none for a while. Beyond
// `max_threads` work waits. If no thread can be started, the caller does it.
class BackgroundThreads final : public BackgroundPool {
 public:
  static constexpr size_t kMaxThreads = 16;

  // Work that a quorum depends on must be kNormal: a busy host starves the rest.
  enum class Priority : uint8_t { kLow, kNormal };
  // If callers time out and retry, a long queue that is served oldest first finishes only work that
  // nobody waits for any longer, and never recovers.
  enum class Order : uint8_t { kOldestFirst, kNewestFirst };

  BackgroundThreads() = default;
  BackgroundThreads(const char* name, size_t max_threads, Priority priority = Priority::kLow,
                    Order order = Order::kOldestFirst)
      : name_(name), max_threads_(max_threads), priority_(priority), order_(order) {}
  ~BackgroundThreads() override { wait(); }
  BackgroundThreads(const BackgroundThreads&) = delete;
  BackgroundThreads& operator=(const BackgroundThreads&) = delete;

  void run(Executor& executor, std::function<void()> work, std::function<void()> then) override;

  // Until all work is done and all threads have ended.
  void wait();

 private:
  struct Job {
    Executor* executor;
    std::function<void()> work;
    std::function<void()> then;
  };

  void serve(std::list<std::thread>::iterator self);

  const char* const name_ = "background";
  const size_t max_threads_ = kMaxThreads;
  const Priority priority_ = Priority::kLow;
  const Order order_ = Order::kOldestFirst;
  Mutex mutex_;
  std::condition_variable queued_;
  std::condition_variable ended_one_;
  std::deque<Job> queue_ GUARDED_BY(mutex_);
  std::list<std::thread> threads_ GUARDED_BY(mutex_);
  std::thread ended_ GUARDED_BY(mutex_);  // the last; it joins the one before it
  size_t idle_ GUARDED_BY(mutex_) = 0;
  size_t waiters_ GUARDED_BY(mutex_) = 0;  // in wait()
};

}  // namespace gatehouse::env
