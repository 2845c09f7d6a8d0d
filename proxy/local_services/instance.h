// Instance: a service of this host with its checks: one at a time, each `interval` after the one
// before began. Every change of its health is a line in the log and in the metrics, with what the
// last check said.
//
// Thread: the executor's.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/net/dialer.h"
#include "proxy/local_services/check.h"
#include "proxy/local_services/declaration.h"
#include "proxy/local_services/health.h"
#include "proxy/local_services/metrics.h"

namespace gatehouse::local_services {

class Instance {
 public:
  struct Context {
    env::Executor& executor;
    net::Dialer& dialer;
    env::CommandRunner& commands;
    const Metrics& metrics;
    log::Logger logger;
  };
  using OnChange = std::function<void()>;

  // Begins at once to check `host`, an IP address or a name. `on_change` comes from later turns; it
  // must not destroy the instance. What `context` refers to outlives it.
  Instance(const Context& context, Declaration service, std::string host, OnChange on_change);
  ~Instance();
  Instance(const Instance&) = delete;
  Instance& operator=(const Instance&) = delete;

  const Declaration& service() const { return service_; }
  const std::string& host() const { return host_; }
  Health::State state() const { return health_.state(); }

  // The checks of a drained instance go on.
  void set_drained(bool drained);
  bool drained() const { return drained_; }

  // Begins an item.
  void describe(debug::Part& part) const;

 private:
  void check();
  void on_checked(const Status& status);
  void report_change();

  const Context context_;
  const Declaration service_;
  const std::string host_;
  const std::string address_;  // host:port
  const OnChange on_change_;
  Health health_;
  bool drained_ = false;
  Status last_;  // of the last check
  uint64_t changed_ms_;
  uint64_t began_ms_ = 0;
  std::unique_ptr<Check> check_;
  env::Timer timer_;
};

}  // namespace gatehouse::local_services
