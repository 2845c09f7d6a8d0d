// StaggeredDialer: makes the endpoints of an upstream take turns when they reconnect. After a
// restart of all members, every host needs one connection in time to renew its lease. The TLS
// handshakes of its other connections would only delay the first ones of other hosts.
//
// A turn lasts for a fixed time, or until its attempt fails. Only an attempt that follows a failed
// one takes part, and none before the first connection: a proxy that starts needs all members'
// reports to choose a history.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "common/env/executor.h"
#include "common/net/dialer.h"

namespace gatehouse::upstream {

class StaggeredDialer final : public net::Dialer {
 public:
  // `turn_is_taken` says whether another dialer has_turn(). The references outlive it.
  StaggeredDialer(env::Executor& executor, net::Dialer& lower, uint64_t turn_ms,
                  std::function<bool()> turn_is_taken)
      : executor_(executor),
        lower_(lower),
        turn_ms_(turn_ms),
        turn_is_taken_(std::move(turn_is_taken)) {}

  bool has_turn() const { return executor_.now_ms() < turn_ends_ms_; }

  // One attempt at a time.
  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override;

 private:
  class Attempt;

  env::Executor& executor_;
  net::Dialer& lower_;
  const uint64_t turn_ms_;
  const std::function<bool()> turn_is_taken_;
  uint64_t turn_ends_ms_ = 0;
  bool has_connected_ = false;
  bool failed_ = false;
};

}  // namespace gatehouse::upstream
