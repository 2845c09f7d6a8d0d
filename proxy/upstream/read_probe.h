// ReadProbe: tests whether one member is current, with a linearizable read of a key that does not
// exist. A member completes it only if it reaches a leader with a quorum and has applied everything
// committed. Members check credentials after that, so a refusal counts as success.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/rpc/client.h"

namespace gatehouse::upstream {

class Account;

std::string probe_request();
// Whether a linearizable read that ended with `status` shows that the member is current.
bool shows_current(const Status& status);

class ReadProbe {
 public:
  static constexpr uint64_t kTimeoutMs = 2000;
  static constexpr uint64_t kInterruptionMs = 400;

  // All outlive it. `account` may be null.
  ReadProbe(env::Executor& executor, rpc::CallTarget& member, const Account* account)
      : executor_(executor), member_(member), account_(account) {}

  // Sends a read unless one is in flight.
  void send();
  // Notes that a read is due but not needed yet, until the next send() or reset().
  void defer() { deferred_ = true; }
  bool deferred() const { return deferred_; }
  // Forgets everything: the connection has ended.
  void reset();

  // A read was sent, and none has succeeded since.
  bool waiting() const { return waiting_since_ms_.has_value(); }
  uint64_t waited_ms() const { return waiting() ? executor_.now_ms() - *waiting_since_ms_ : 0; }
  // Executor::now_us() when a read last succeeded after a wait of kInterruptionMs or more, as at
  // the end of an election; 0 if none has.
  uint64_t resumed_us() const { return resumed_us_; }

  // A read has succeeded in the current round of probes.
  bool succeeded() const { return succeeded_; }
  // Ends a round, in which some member has succeeded or none has.
  void end_round(bool any_succeeded);
  // Rounds in which another member has succeeded while this one has been waiting.
  uint32_t rounds_lost() const { return rounds_lost_; }

 private:
  env::Executor& executor_;
  rpc::CallTarget& member_;
  const Account* const account_;
  std::unique_ptr<rpc::ClientCall> call_;
  std::optional<uint64_t> waiting_since_ms_;
  uint64_t resumed_us_ = 0;
  bool deferred_ = false;
  bool succeeded_ = false;
  uint32_t rounds_lost_ = 0;
};

}  // namespace gatehouse::upstream
