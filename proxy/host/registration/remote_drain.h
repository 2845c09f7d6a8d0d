// RemoteDrain: whether an operator has drained this host from another machine.
//
// The tool puts a key for that (etcd/services/records.h), and deletes the host's records itself. The
// key is the *fence* of this host's writes (plan.h), so they cannot undo the drain however late the
// proxy learns of it. That is also how it learns: the key is polled only while it exists or is
// denied.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "etcd/client/call.h"

namespace gatehouse::agent {

class RemoteDrain {
 public:
  // Reads the key at once. `on_change` is called from a later turn when reason() or fence() has
  // changed. The references outlive it.
  RemoteDrain(env::Executor& executor, rpc::CallTarget& members, std::string key, uint64_t poll_ms,
              std::function<void()> on_change);

  // Reads the key again, until a member answers.
  void read();
  // Nothing unless the host is drained.
  const std::optional<std::string>& reason() const { return reason_; }
  // The key, or "" if the proxy's role may not read it: registration must not depend on that.
  std::string fence() const { return denied_ ? "" : key_; }

 private:
  const std::string key_;
  const uint64_t poll_ms_;
  const std::function<void()> on_change_;
  std::optional<std::string> reason_;
  bool denied_ = false;
  client::SerialCaller caller_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
