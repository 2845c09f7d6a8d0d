// Scheduler: the threads and the clock of one simulation. Each simulated thread has its own stack
// and runs on the real thread until it waits. The seed decides the order of those that can run, and
// time advances only when none can.
//
// The code that created the scheduler, the scenario, may wait too. It resumes only when all threads
// are waiting, so it never sees a turn of an event loop half done.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "common/base/unique_function.h"
#include "common/env/entropy.h"

namespace gatehouse::system_sim {

using HostId = uint32_t;
inline constexpr uint64_t kNever = UINT64_MAX;

class Scheduler {
 public:
  using ThreadId = uint64_t;  // never 0

  Scheduler(env::Entropy& entropy, uint64_t now_ms);
  // Requires that all threads have ended.
  ~Scheduler();

  uint64_t now_ms() const { return now_ms_; }
  uint64_t switches() const { return switches_; }

  // Starts the main thread of a process.
  void launch(HostId host, UniqueFunction<void()> body);
  // Starts a thread in the caller's process.
  ThreadId spawn(UniqueFunction<void()> body);
  void join(ThreadId id);
  void join_all();

  // Waits for a notification of `channel`, or until the deadline.
  void wait(const void* channel, uint64_t deadline_ms = kNever);
  void notify(const void* channel, bool all = true);
  void sleep(uint64_t ms) { wait(nullptr, now_ms_ + ms); }
  // Waits until a time that others may change meanwhile. Not for the scenario.
  void wait_until(const std::function<uint64_t()>& due_ms);

  // As SIGSTOP and SIGCONT.
  void freeze(HostId host, bool frozen);
  // Marks the host's threads, and those that they start, as killed. They keep running to release
  // their memory, and whatever can reach another host must refuse them.
  void kill(HostId host);

  // Of the calling thread. The scenario is on host 0.
  HostId host() const;
  bool killed() const;

 private:
  struct Thread;

  static void enter();
  void run_until_scenario_is_due();
  // Runs each thread that is due once. Returns the earliest time at which one may be due next.
  uint64_t run_round();

  env::Entropy& entropy_;
  uint64_t now_ms_;
  uint64_t switches_ = 0;
  ThreadId last_id_ = 0;
  const std::unique_ptr<Thread> scenario_;
  std::vector<std::unique_ptr<Thread>> threads_;
  Thread* running_;
};

}  // namespace gatehouse::system_sim
