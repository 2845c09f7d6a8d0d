// One check of a service: a connection, a request that is answered well, or a command that
// succeeds.
#pragma once

#include <memory>
#include <string>

#include "common/base/status.h"
#include "common/base/unique_function.h"
#include "common/env/command_runner.h"
#include "common/env/executor.h"
#include "common/net/dialer.h"
#include "proxy/host/declarations/declaration.h"

namespace gatehouse::agent {

// Under way. Destroying it gives it up: `done` will not come. It may be destroyed inside that.
class Check {
 public:
  virtual ~Check() = default;
};

// OK, or what a person should read: "dial 10.0.0.1:80: connection refused", "10.0.0.1:80: HTTP 503:
// no database".
using CheckDone = UniqueFunction<void(const Status& status)>;

// `address` is host:port. `done` comes once, from a later turn, within the check's timeout.
// Executor, dialer and runner outlive it; the dialer's own time limit is the longer one. The dialer
// does the TLS, if any. Not for TTL checks.
std::unique_ptr<Check> begin_check(env::Executor& executor, net::Dialer& dialer,
                                   env::CommandRunner& commands, const CheckOptions& options,
                                   const std::string& address, CheckDone done);

}  // namespace gatehouse::agent
