#include "member/auth/password_pool.h"

#include <utility>

#include "common/base/limit.h"

namespace gatehouse::auth {

PasswordPool::~PasswordPool() {
  {
    const MutexLock lock(mutex_);
    ending_ = true;
    waiting_.clear();
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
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
    if (threads_.size() < size_) threads_.emplace_back([this] { serve(); });
  }
  changed_.notify_one();
  return true;
}

void PasswordPool::serve() {
  MutexLock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this]() REQUIRES(mutex_) { return ending_ || !waiting_.empty(); });
    if (ending_) return;
    Task task = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    task.work();
    task.work = nullptr;
    task.executor->post(std::move(task.then));
    lock.lock();
  }
}

}  // namespace gatehouse::auth
