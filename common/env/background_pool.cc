#include "common/env/background_pool.h"

#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <system_error>
#include <utility>

#include "common/base/thread_name.h"

namespace gatehouse::env {
namespace {

// The allocator takes back what it has cached for a thread when the thread ends.
constexpr std::chrono::seconds kIdleThreadLife{1};

}  // namespace

void lower_thread_priority() {
  // A tenth of a contested core: not less, or a busy host would never finish such work.
  constexpr int kNicer = 10;
  // On Linux niceness belongs to the thread. The main thread's is the base, as a new thread
  // inherits that of its creator.
  static_cast<void>(
      setpriority(PRIO_PROCESS, gettid(), getpriority(PRIO_PROCESS, getpid()) + kNicer));
}

void BackgroundThreads::wait() {
  MutexLock lock(mutex_);
  ++waiters_;
  queued_.notify_all();
  ended_one_.wait(lock, [this]() REQUIRES(mutex_) { return threads_.empty(); });
  --waiters_;
  if (ended_.joinable()) ended_.join();
}

void BackgroundThreads::run(Executor& executor, std::function<void()> work,
                            std::function<void()> then) {
  MutexLock lock(mutex_);
  queue_.push_back({&executor, std::move(work), std::move(then)});
  queued_.notify_one();
  if (queue_.size() <= idle_ || threads_.size() == max_threads_) return;
  const auto place = threads_.emplace(threads_.end());
  try {
    *place = std::thread([this, place] { serve(place); });
  } catch (const std::system_error&) {
    // A limit on tasks is reached. Clients cause this work, so it must not end the process.
    threads_.erase(place);
    if (!threads_.empty()) return;
    Job job = std::move(queue_.back());
    queue_.pop_back();
    lock.unlock();
    job.work();
    executor.post(std::move(job.then));
  }
}

void BackgroundThreads::serve(std::list<std::thread>::iterator self) {
  name_this_thread(name_);
  if (priority_ == Priority::kLow) lower_thread_priority();
  MutexLock lock(mutex_);
  for (;;) {
    ++idle_;
    queued_.wait_for(lock, kIdleThreadLife,
                     [this]() REQUIRES(mutex_) { return !queue_.empty() || waiters_ > 0; });
    --idle_;
    if (queue_.empty()) break;
    const auto next = order_ == Order::kOldestFirst ? queue_.begin() : std::prev(queue_.end());
    Job job = std::move(*next);
    queue_.erase(next);
    lock.unlock();
    std::exchange(job.work, nullptr)();
    job.executor->post(std::move(job.then));
    lock.lock();
  }
  std::thread before = std::exchange(ended_, std::move(*self));
  threads_.erase(self);
  ended_one_.notify_all();
  lock.unlock();
  if (before.joinable()) before.join();
}

}  // namespace gatehouse::env
