// Health: from single checks to a verdict that does not flap.
//
//   kUnknown ── one success ─────────> kHealthy <── `rise` successes in a row ── kUnhealthy
//      └──────── `fall` failures ─────────┴──────── `fall` failures in a row ───────> ^
//
// One success is enough at first: after a restart of the proxy the service has long been running.
#pragma once

#include <cstdint>

namespace gatehouse::agent {

class Health {
 public:
  enum class State : uint8_t { kUnknown, kHealthy, kUnhealthy };

  Health(uint32_t rise, uint32_t fall, State initial = State::kUnknown)
      : rise_(rise), fall_(fall), state_(initial) {}

  // Whether this check has changed the state.
  bool observe(bool passed);
  // Forgets the state. The next check decides it, whether it passes or fails.
  void reset() {
    state_ = State::kUnknown;
    against_ = fall_;
  }
  State state() const { return state_; }

 private:
  const uint32_t rise_;
  const uint32_t fall_;
  State state_;
  uint32_t against_ = 0;  // checks in a row that speak against the state
};

}  // namespace gatehouse::agent
