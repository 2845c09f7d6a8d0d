// Runs std::thread, std::async, mutexes, condition variables, futures and sleeps on the Scheduler,
// by wrapping (ld --wrap) the functions of libstdc++ and libc that they call. Outside a system
// simulation the wrappers call the originals. CMakeLists.txt reads the symbols from this file.
//
// Not covered: std::atomic::wait(), and waiting while holding a std::shared_mutex. Either would
// block the whole simulation.
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <ctime>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "common/base/check.h"
#include "tests/sim/system/kernel.h"
#include "tests/sim/system/wrap.h"

namespace gatehouse::system_sim {
namespace {

using std::chrono::nanoseconds;
using std::chrono::seconds;

Scheduler* scheduler() {
  Kernel* const kernel = Kernel::current();
  return kernel == nullptr ? nullptr : &kernel->scheduler();
}

uint64_t ceil_ms(int64_t s, int64_t ns) {
  return static_cast<uint64_t>(s * 1000 + (ns + 999'999) / 1'000'000);
}

// A std::thread consists of its handle, and is joinable unless that is 0.
static_assert(sizeof(std::thread) == sizeof(Scheduler::ThreadId));

}  // namespace

// clang-format off
WRAP("_ZNSt6thread15_M_start_threadESt10unique_ptrINS_6_StateESt14default_deleteIS1_EEPFvvE",
     void, start_thread, Scheduler::ThreadId* self, std::thread::_State_ptr state, void (*unused)()) {
  if (scheduler() == nullptr) return real_start_thread(self, std::move(state), unused);
  *self = scheduler()->spawn([state = std::move(state)] { state->_M_run(); });
}

WRAP("_ZNSt6thread4joinEv", void, join, Scheduler::ThreadId* self) {
  if (scheduler() == nullptr) return real_join(self);
  scheduler()->join(*self);
  *self = 0;
}

WRAP("_ZNSt6thread6detachEv", void, detach, Scheduler::ThreadId* self) {
  if (scheduler() == nullptr) return real_detach(self);
  *self = 0;
}

// A mutex is contended only if its owner waits while holding it. That is too rare to justify a
// notification at every unlock.
WRAP("pthread_mutex_lock", int, lock, pthread_mutex_t* mutex) {
  if (scheduler() == nullptr) return real_lock(mutex);
  while (pthread_mutex_trylock(mutex) != 0) scheduler()->sleep(1);
  return 0;
}

WRAP("_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE",
     void, wait, void* self, std::unique_lock<std::mutex>& lock) {
  if (scheduler() == nullptr) return real_wait(self, lock);
  lock.unlock();
  scheduler()->wait(self);
  lock.lock();
}

namespace {

int wait_until(void* condition, pthread_mutex_t* mutex, uint64_t deadline_ms) {
  pthread_mutex_unlock(mutex);
  scheduler()->wait(condition, deadline_ms);
  wrap_lock(mutex);
  return scheduler()->now_ms() < deadline_ms ? 0 : ETIMEDOUT;
}

}  // namespace

WRAP("pthread_cond_clockwait",
     int, timed_wait, void* self, pthread_mutex_t* mutex, clockid_t clock, const timespec* until) {
  if (scheduler() == nullptr) return real_timed_wait(self, mutex, clock, until);
  CHECK(clock == CLOCK_MONOTONIC);
  return wait_until(self, mutex, ceil_ms(until->tv_sec, until->tv_nsec));
}

// A libstdc++ that was built for glibc before 2.30 converts the deadline to the wall clock.
WRAP("pthread_cond_timedwait",
     int, wall_clock_wait, void* self, pthread_mutex_t* mutex, const timespec* until) {
  if (scheduler() == nullptr) return real_wall_clock_wait(self, mutex, until);
  const uint64_t unix_ms = Kernel::current()->unix_ms();
  const uint64_t left_ms = std::max(ceil_ms(until->tv_sec, until->tv_nsec), unix_ms) - unix_ms;
  return wait_until(self, mutex, scheduler()->now_ms() + left_ms);
}

WRAP("_ZNSt18condition_variable10notify_oneEv", void, notify_one, void* self) {
  if (scheduler() == nullptr) return real_notify_one(self);
  scheduler()->notify(self, /*all=*/false);
}

WRAP("_ZNSt18condition_variable10notify_allEv", void, notify_all, void* self) {
  if (scheduler() == nullptr) return real_notify_all(self);
  scheduler()->notify(self);
}

// Futures. The waits return false at the deadline.

WRAP("_ZNSt28__atomic_futex_unsigned_base19_M_futex_wait_untilEPjjbNSt6chrono8durationIlSt5ratioILl1ELl1EEEENS2_IlS3_ILl1ELl1000000000EEEE",
     bool, await, void* self, unsigned* word, unsigned value, bool timed, seconds s, nanoseconds ns) {
  if (scheduler() == nullptr) return real_await(self, word, value, timed, s, ns);
  CHECK_MSG(!timed, "a deadline on the wall clock");
  if (*word == value) scheduler()->wait(word);
  return true;
}

WRAP("_ZNSt28__atomic_futex_unsigned_base26_M_futex_wait_until_steadyEPjjbNSt6chrono8durationIlSt5ratioILl1ELl1EEEENS2_IlS3_ILl1ELl1000000000EEEE",
     bool, await_steady, void* self, unsigned* word, unsigned value, bool timed, seconds s, nanoseconds ns) {
  if (scheduler() == nullptr) return real_await_steady(self, word, value, timed, s, ns);
  const uint64_t deadline_ms = timed ? ceil_ms(s.count(), ns.count()) : kNever;
  if (*word == value) scheduler()->wait(word, deadline_ms);
  return scheduler()->now_ms() < deadline_ms;
}

WRAP("_ZNSt28__atomic_futex_unsigned_base19_M_futex_notify_allEPj", void, fulfill, unsigned* word) {
  if (scheduler() == nullptr) return real_fulfill(word);
  scheduler()->notify(word);
}

WRAP("nanosleep", int, sleep, const timespec* duration, timespec* left) {
  if (scheduler() == nullptr) return real_sleep(duration, left);
  scheduler()->sleep(ceil_ms(duration->tv_sec, duration->tv_nsec));
  return 0;
}

// These would change the one real thread.

WRAP("setpriority", int, set_priority, int which, id_t who, int priority) {
  return scheduler() == nullptr ? real_set_priority(which, who, priority) : 0;
}

WRAP("pthread_setname_np", int, set_name, pthread_t thread, const char* name) {
  return scheduler() == nullptr ? real_set_name(thread, name) : 0;
}
// clang-format on

}  // namespace gatehouse::system_sim
