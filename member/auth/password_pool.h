// PasswordPool: the threads that hash passwords. bcrypt is slow by design and unauthenticated
// clients can request it, so it has its own threads and a bounded queue.
//
// The threads take the oldest and the newest task alternately. Under overload, the oldest caller
// is always about to time out, so a first-in, first-out queue would finish nothing in time. A stack
// would starve patient callers.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>

#include "common/base/mutex.h"
#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/env/resource_limits.h"

namespace gatehouse::auth {

class PasswordPool {
 public:
  // Go's client logs in for every stream that it opens, and does not retry a refusal. The callers'
  // deadlines limit the wait, so this only has to bound the memory.
  static constexpr size_t kMaxWaiting = 8192;

  // Uses up to three quarters of `cpus`, rounded up. An idle pool has no threads.
  explicit PasswordPool(size_t cpus = env::available_cpus()) : max_workers_(cpus - cpus / 4) {}
  // Waits for the running tasks and drops the others.
  ~PasswordPool();
  PasswordPool(const PasswordPool&) = delete;
  PasswordPool& operator=(const PasswordPool&) = delete;

  // Any thread. `work` should return at once if its caller has left. `then` runs on the executor,
  // which outlives the pool. Returns false and calls neither if the queue is full.
  bool run(env::Executor& executor, std::function<void()> work, std::function<void()> then);

 private:
  struct Task {
    env::Executor* executor;
    std::function<void()> work;
    std::function<void()> then;
  };
  void drain();

  const size_t max_workers_;
  Mutex mutex_;
  std::deque<Task> waiting_ GUARDED_BY(mutex_);
  size_t workers_ GUARDED_BY(mutex_) = 0;
  // Last, because its destructor waits for drain().
  env::BackgroundThreads threads_{"passwords", max_workers_,
                                  env::BackgroundThreads::Priority::kNormal};
};

}  // namespace gatehouse::auth
