// PasswordPool: where passwords are hashed. bcrypt is made to take long, and strangers can ask for
// it: it gets few threads, and a bounded queue before them.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/executor.h"

namespace gatehouse::auth {

class PasswordPool {
 public:
  // Logins that wait. At the usual cost two threads do some 30 a second: more would time out.
  static constexpr size_t kMaxWaiting = 256;

  // Threads begin with the first work.
  explicit PasswordPool(size_t threads) : size_(threads) {}
  // Waits for what is under way; what waits is dropped.
  ~PasswordPool();
  PasswordPool(const PasswordPool&) = delete;
  PasswordPool& operator=(const PasswordPool&) = delete;

  // Any thread. `then` runs on the executor, which outlives this. False, and nothing happens, when
  // kMaxWaiting wait.
  bool run(env::Executor& executor, std::function<void()> work, std::function<void()> then);

 private:
  struct Task {
    env::Executor* executor;
    std::function<void()> work;
    std::function<void()> then;
  };
  void serve();

  const size_t size_;
  Mutex mutex_;
  std::condition_variable changed_;
  std::deque<Task> waiting_ GUARDED_BY(mutex_);
  bool ending_ GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

}  // namespace gatehouse::auth
