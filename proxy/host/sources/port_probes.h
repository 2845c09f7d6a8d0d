// PortProbes: tests whether processes respond, with a bounded number of attempts at once.
//
// A probe connects and closes its own side without sending anything. It passes when the server
// closes the connection or sends anything. Connecting proves nothing, because the kernel of a hung
// host still accepts.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "common/env/executor.h"
#include "common/net/dialer.h"

namespace gatehouse::sources {

class PortProbes {
 public:
  static constexpr size_t kMaxRunning = 512;
  static constexpr uint64_t kTimeoutMs = 2000;
  static constexpr uint64_t kPauseMs = 1000;

  // Releasing it cancels the probe, also within `done`.
  class Probe;

  // Both outlive it, and it outlives its probes.
  PortProbes(env::Executor& executor, net::Dialer& dialer) : executor_(executor), dialer_(dialer) {}

  // `done` is called once, from a later turn. Probes start in the order of the calls. A failed
  // attempt is repeated after kPauseMs, until there have been `attempts`.
  std::shared_ptr<Probe> start(std::string address, std::function<void(bool responds)> done,
                               int attempts = 1);

 private:
  void start_waiting();

  env::Executor& executor_;
  net::Dialer& dialer_;
  std::deque<std::weak_ptr<Probe>> waiting_;
  size_t running_ = 0;
  env::Timer timer_{executor_, [this] { start_waiting(); }};
};

}  // namespace gatehouse::sources
