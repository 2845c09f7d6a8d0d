// Signals as callbacks of a loop.
#pragma once

#include <functional>
#include <thread>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/unique_function.h"
#include "common/loop/event_loop.h"

namespace gatehouse::loop {

class SignalWatcher {
 public:
  // Calls back on the loop for each of these signals (SIGTERM, SIGINT, SIGHUP, …) that the process
  // gets, from now until the watcher is destroyed; then their former disposition is back. Signals
  // that come faster than the loop turns may be told once.
  SignalWatcher(EventLoop& loop, const std::vector<int>& signals,
                UniqueFunction<void(int signal)> callback);
  ~SignalWatcher();
  SignalWatcher(const SignalWatcher&) = delete;
  SignalWatcher& operator=(const SignalWatcher&) = delete;

 private:
  struct Shared;
  struct Handle;
  std::vector<Handle*> handles_;  // each freed in its close callback
};

// Handles SIGTERM and SIGINT for a process that runs one loop after another. A SignalWatcher on
// each loop would lose a signal that arrives after the loop's last poll, so this has its own
// thread. Outside run_phase(), these signals terminate the process at once.
class StopSignals {
 public:
  using Handler = std::function<void(int signal)>;

  // `on_other` is called for the signals in `others`, on the internal thread.
  explicit StopSignals(const std::vector<int>& others = {}, Handler on_other = nullptr);
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  // Calls `body`, which runs `loop` on this thread. Each stop signal calls `on_stop`: on the loop,
  // or after `body` if the loop did not get to it. The loop must not run once this object is
  // destroyed.
  void run_phase(EventLoop& loop, const std::function<void()>& body, Handler on_stop);

 private:
  void on_stop_signal(int signal);
  void deliver_pending();

  Handler on_stop_;  // used only by the caller of run_phase()
  Mutex mutex_;
  EventLoop* phase_loop_ GUARDED_BY(mutex_) = nullptr;
  std::vector<int> pending_ GUARDED_BY(mutex_);
  EventLoop loop_;
  const SignalWatcher stop_watcher_;
  const SignalWatcher other_watcher_;
  std::thread thread_;
};

}  // namespace gatehouse::loop
