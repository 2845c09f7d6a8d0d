// Kernel: the clock, the scheduler and the random numbers of one simulation. Every loop::EventLoop
// of the process registers here (seams.cc) and takes turns on the calling thread, in an order that
// the seed decides. Time advances only when no loop has work.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/entropy.h"
#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "tests/sim/system/sockets.h"
#include "tests/sim/trace.h"

namespace gatehouse::system_sim {

inline constexpr uint64_t kNever = UINT64_MAX;

class Kernel {
 public:
  struct Loop {
    const loop::EventLoop* owner;
    std::function<uint64_t()> due_ms;  // when it has work
    std::function<void()> turn;
    HostId host = 0;
    bool frozen = false;
  };
  struct Failure {
    bool progress;  // otherwise safety
    std::string what;
  };

  // At most one exists at a time.
  Kernel(uint64_t seed, bool verbose);
  ~Kernel();
  // Null outside a simulation and on other threads.
  static Kernel* current();

  uint64_t now_ms() const { return now_ms_; }
  uint64_t unix_ms() const { return 1'700'000'000'000 + now_ms_; }
  env::Entropy& entropy() { return entropy_; }
  uint64_t between(uint64_t low, uint64_t high) { return low + entropy_.below(high - low + 1); }
  bool one_in(uint64_t n) { return entropy_.below(n) == 0; }
  Sockets& sockets() { return sockets_; }

  // Loops that are created from now on belong to this host.
  void boot(HostId host) { booting_ = host; }
  void add(Loop loop);
  void remove(const loop::EventLoop& loop);
  HostId host_of(const loop::EventLoop& loop) const;
  // As SIGSTOP and SIGCONT.
  void freeze(HostId host, bool frozen);

  // None of these may be called from a turn.
  void run_for(uint64_t ms);
  // Runs what is due on one host, frozen or not, without advancing time.
  void run_host(HostId host);

  // Adds to the trace. `what` is printed in verbose mode.
  void note(std::string_view what, uint64_t who = 0, uint64_t a = 0, uint64_t b = 0) {
    trace_.note(now_ms_ * 1000, what, who, a, b);
  }
  // Discards everything unless in verbose mode, where each line starts with the name.
  log::Logger logger_for(const std::string& name) const;
  uint64_t trace_hash() const { return sim::fingerprint(trace_.hash(), turns_); }
  uint64_t turns() const { return turns_; }

  // Only the first failure is kept.
  void fail_safety(const std::string& what) { fail(false, "safety: " + what); }
  void fail_progress(const std::string& what) { fail(true, "progress: " + what); }
  const std::optional<Failure>& failure() const { return failure_; }

 private:
  void fail(bool progress, const std::string& what);

  uint64_t now_ms_ = 100'000;
  uint64_t turns_ = 0;
  env::SeededEntropy entropy_;
  const bool verbose_;
  sim::Trace trace_;
  Sockets sockets_{entropy_};
  HostId booting_ = 0;
  std::vector<Loop> loops_;
  std::optional<Failure> failure_;
};

}  // namespace gatehouse::system_sim
