// Kernel: the operating system of one simulation: threads, sockets and random numbers, which the
// product reaches through seams.cc and thread_seams.cc. It also keeps the trace and the verdict.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/entropy.h"
#include "common/log/log.h"
#include "common/loop/event_loop.h"
#include "tests/sim/system/sockets.h"
#include "tests/sim/trace.h"

namespace gatehouse::system_sim {

class Kernel {
 public:
  struct Failure {
    bool progress;  // otherwise safety
    std::string what;
  };

  // At most one exists at a time.
  Kernel(uint64_t seed, bool verbose);
  ~Kernel();
  // Null outside a simulation and on other threads.
  static Kernel* current();
  // Between these calls the scenario has the real clock, and must not touch the simulation.
  void leave();
  void enter();

  uint64_t now_ms() const { return scheduler_.now_ms(); }
  // Of the calling thread's host.
  uint64_t unix_ms() const;
  void set_clock_ahead(HostId host, uint64_t ms) { ahead_ms_[host] = ms; }
  void advance_wall_clock(uint64_t ms) { wall_offset_ms_ += ms; }
  env::Entropy& entropy() { return entropy_; }
  uint64_t between(uint64_t low, uint64_t high) { return low + entropy_.below(high - low + 1); }
  bool one_in(uint64_t n) { return entropy_.below(n) == 0; }
  Sockets& sockets() { return sockets_; }
  Scheduler& scheduler() { return scheduler_; }

  void freeze(HostId host, bool frozen) {
    scheduler_.freeze(host, frozen);
    if (!frozen) thawed_ms_[host] = now_ms();
  }
  // The host has been running since then, or is frozen again.
  uint64_t thawed_ms(HostId host) { return thawed_ms_[host]; }
  // Cuts the host's process off from the network for good. Its owner must then make it end.
  void kill(HostId host);
  // For the scenario. With 0, it runs what is due without advancing time.
  void run_for(uint64_t ms) { scheduler_.sleep(ms); }

  // Adds to the trace. `what` is printed in verbose mode.
  void note(std::string_view what, uint64_t who = 0, uint64_t a = 0, uint64_t b = 0) {
    trace_.note(now_ms() * 1000, what, who, a, b);
  }
  // Adds to the report. Names of the form "group/name" are listed by group.
  void count(const std::string& name, uint64_t times = 1) { counts_[name] += times; }
  const std::map<std::string, uint64_t>& counts() const { return counts_; }
  bool verbose() const { return verbose_; }
  // Lines are counted (recovery_paths.h). In verbose mode they are printed after the name.
  log::Logger logger_for(const std::string& name) const;
  uint64_t trace_hash() const { return sim::fingerprint(trace_.hash(), turns()); }
  uint64_t turns() const { return scheduler_.switches(); }

  // The members' watches misbehave; see liar.h.
  enum class Lies : uint8_t { kNone, kLater, kNow };
  Lies lies() const { return lies_; }
  void set_lies(Lies lies) { lies_ = lies; }

  // Only the first failure is kept.
  void fail_safety(const std::string& what) { fail(false, "safety: " + what); }
  void fail_progress(const std::string& what) { fail(true, "progress: " + what); }
  const std::optional<Failure>& failure() const { return failure_; }

 private:
  void fail(bool progress, const std::string& what);

  uint64_t wall_offset_ms_ = 1'700'000'000'000;
  std::map<HostId, uint64_t> ahead_ms_;
  std::map<HostId, uint64_t> thawed_ms_;
  std::map<std::string, uint64_t> counts_;
  env::SeededEntropy entropy_;
  const bool verbose_;
  Lies lies_ = Lies::kNone;
  sim::Trace trace_;
  Scheduler scheduler_{entropy_, /*now_ms=*/100'000};
  Sockets sockets_{entropy_, scheduler_};
  std::optional<Failure> failure_;
};

}  // namespace gatehouse::system_sim
