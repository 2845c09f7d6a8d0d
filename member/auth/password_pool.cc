#include "member/auth/password_pool.h"

#include <utility>

#include "common/base/limit.h"

namespace gatehouse::auth {

PasswordPool::~PasswordPool() {
  const MutexLock lock(mutex_);
  waiting_.clear();
}

bool PasswordPool::run(env::Executor& executor, std::function<void()> work,
                       std::function<void()> then) {
  {
    const MutexLock lock(mutex_);
    if (waiting_.size() >= kMaxWaiting) {
      count_reached(Limit::kWaiting);
      return false;
    }
    waiting_.push_back({&executor, std::move(work), std::move(then)});
    if (workers_ == max_workers_) return true;
    ++workers_;
  }
  threads_.run(executor, std::bind_front(&PasswordPool::drain, this), [] {});
  return true;
}

void PasswordPool::drain() {
  MutexLock lock(mutex_);
  for (bool oldest = true; !waiting_.empty(); oldest = !oldest) {
    Task task = std::move(oldest ? waiting_.front() : waiting_.back());
    oldest ? waiting_.pop_front() : waiting_.pop_back();
    lock.unlock();
    std::exchange(task.work, nullptr)();
    task.executor->post(std::move(task.then));
    lock.lock();
  }
  --workers_;
}

}  // namespace gatehouse::auth
