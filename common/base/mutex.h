// The standard library's mutexes and locks with the attributes of clang's -Wthread-safety, which
// libstdc++ lacks: code that touches a GUARDED_BY member without its mutex does not compile there.
//
//   Mutex mutex_;
//   std::deque<Job> jobs_ GUARDED_BY(mutex_);
//
//   MutexLock lock(mutex_);
//   changed_.wait(lock, [this]() REQUIRES(mutex_) { return !jobs_.empty(); });
#pragma once

#include <mutex>
#include <shared_mutex>

#ifdef __clang__
#define GATEHOUSE_THREAD_SAFETY(attribute) __attribute__((attribute))
#else
#define GATEHOUSE_THREAD_SAFETY(attribute)
#endif
#undef GUARDED_BY  // Abseil, which gRPC brings into tests, defines it with the same meaning
#define GUARDED_BY(mutex) GATEHOUSE_THREAD_SAFETY(guarded_by(mutex))
// The caller of the function holds the mutex.
#define REQUIRES(mutex) GATEHOUSE_THREAD_SAFETY(requires_capability(mutex))
#define REQUIRES_SHARED(mutex) GATEHOUSE_THREAD_SAFETY(requires_shared_capability(mutex))

namespace gatehouse {

class GATEHOUSE_THREAD_SAFETY(capability("mutex")) Mutex {
 public:
  // For the only thread that changes what the mutex guards: it may read without a lock, until the
  // end of the scope. A claim that only the thread sanitizer can check.
  void assume_sole_writer() const GATEHOUSE_THREAD_SAFETY(assert_shared_capability()) {}

 private:
  friend class MutexLock;
  std::mutex mutex_;
};

// A std::unique_lock, so that a std::condition_variable takes it.
class GATEHOUSE_THREAD_SAFETY(scoped_lockable) MutexLock : public std::unique_lock<std::mutex> {
 public:
  explicit MutexLock(Mutex& mutex) GATEHOUSE_THREAD_SAFETY(acquire_capability(mutex))
      : unique_lock(mutex.mutex_) {}
  ~MutexLock() GATEHOUSE_THREAD_SAFETY(release_capability()) {}

  void lock() GATEHOUSE_THREAD_SAFETY(acquire_capability()) { unique_lock::lock(); }
  void unlock() GATEHOUSE_THREAD_SAFETY(release_capability()) { unique_lock::unlock(); }
};

class GATEHOUSE_THREAD_SAFETY(capability("mutex")) SharedMutex {
  friend class ReaderLock;
  friend class WriterLock;
  std::shared_mutex mutex_;
};

class GATEHOUSE_THREAD_SAFETY(scoped_lockable) ReaderLock {
 public:
  explicit ReaderLock(SharedMutex& mutex) GATEHOUSE_THREAD_SAFETY(acquire_shared_capability(mutex))
      : lock_(mutex.mutex_) {}
  ~ReaderLock() GATEHOUSE_THREAD_SAFETY(release_capability()) {}

 private:
  const std::shared_lock<std::shared_mutex> lock_;
};

class GATEHOUSE_THREAD_SAFETY(scoped_lockable) WriterLock {
 public:
  explicit WriterLock(SharedMutex& mutex) GATEHOUSE_THREAD_SAFETY(acquire_capability(mutex))
      : lock_(mutex.mutex_) {}
  ~WriterLock() GATEHOUSE_THREAD_SAFETY(release_capability()) {}

 private:
  const std::lock_guard<std::shared_mutex> lock_;
};

}  // namespace gatehouse
