// Monitor: repeats one check of a service, each run `interval` after the previous one began, and
// keeps the resulting health.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "proxy/host/checks/check.h"
#include "proxy/host/checks/health.h"
#include "proxy/host/declarations/heartbeats.h"

namespace gatehouse::agent {

// Each is required only if a check of that kind is declared.
struct CheckSupport {
  std::function<std::unique_ptr<net::Dialer>(const CheckTls&, CheckOptions::Kind)> tls_dialer;
  const Heartbeats* heartbeats = nullptr;
};

class Monitor {
 public:
  struct Context {
    env::Executor& executor;
    net::Dialer& dialer;
    env::CommandRunner& commands;
    CheckSupport support;
  };

  // `context` and `options` outlive it. `id` is the service's. It starts from the `inherited`
  // verdict, if any. `on_change` comes from later turns, when the verdict has changed.
  Monitor(const Context& context, const CheckOptions& options, std::string id, std::string address,
          std::optional<Status> inherited, std::function<void()> on_change);

  // Empty until the health is known. A failure keeps its message until `fall` consecutive runs have
  // failed for another cause: it is published, and output with a timestamp must not cause writes.
  const std::optional<Status>& verdict() const { return verdict_; }
  // The same for other hosts: without a command's output or a response's body, which may have
  // secrets. OK if there is no verdict.
  Status public_verdict() const;
  // The result of the latest run.
  Status latest() const;
  // Whether latest() quotes what a command or the service has said.
  bool has_output() const;

  // The service may have been restarted. Discards a passing verdict and the run in flight, and
  // starts a new run. Does not call `on_change`.
  void recheck();

 private:
  void run();
  Status check_heartbeat() const;
  void on_result(const Status& status);

  const Context& context_;
  const CheckOptions& options_;
  const std::string id_;
  const std::string address_;
  const std::function<void()> on_change_;
  std::optional<Status> verdict_;
  Health health_;
  Status latest_;
  std::string verdict_cause_;
  uint64_t repeats_ = 0;  // consecutive runs with the cause of latest_
  uint64_t began_ms_ = 0;
  std::unique_ptr<net::Dialer> tls_dialer_;
  std::unique_ptr<Check> check_;
  env::Timer timer_;
};

}  // namespace gatehouse::agent
