// Instance: a service of this host with its checks. It is healthy when all of them are, and
// unhealthy when any is. Every change is logged with its reason and shown in the metrics.
//
// Thread: the executor's.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/log/log.h"
#include "common/net/dialer.h"
#include "etcd/services/records.h"
#include "proxy/host/checks/check.h"
#include "proxy/host/checks/health.h"
#include "proxy/host/checks/monitor.h"
#include "proxy/host/declarations/declaration.h"
#include "proxy/host/metrics.h"

namespace gatehouse::agent {

// The verdicts of checks, by a key that identifies a check across processes.
using Verdicts = std::map<std::string, Status>;

class Instance {
 public:
  struct Context : Monitor::Context {
    const Metrics& metrics;
    log::Logger logger;
  };
  using OnChange = std::function<void()>;

  // Begins at once to check `host`, an IP address or a name. Without one, its state stays
  // unknown. `on_change` comes from later turns; it
  // must not destroy the instance. What `context` refers to outlives it. Its checks take their
  // initial verdicts out of `inherited`.
  Instance(const Context& context, Declaration service, std::string host, Verdicts& inherited,
           OnChange on_change);
  ~Instance();
  Instance(const Instance&) = delete;
  Instance& operator=(const Instance&) = delete;

  const Declaration& service() const { return service_; }
  const std::string& host() const { return host_; }
  Health::State state() const { return state_; }
  const std::string& address() const { return address_; }
  // Why it is unhealthy; empty otherwise.
  std::string reason() const;
  // Its address, tags, metadata and checks. Without `verdicts`, the checks have only their names.
  etcd::ServiceInstance summary(bool verdicts) const;
  // For the status record of an instance that is drained or failing.
  etcd::ServiceInstance status() const;
  void save(Verdicts& verdicts) const;

  // Checks continue during a drain, but only those that begin after it can register the instance.
  void set_drain(std::optional<std::string> reason);
  bool drained() const { return drain_.has_value(); }

  // It has been failing for its `remove_after_ms`. A drain suspends that.
  bool expired() const {
    return service_.remove_after_ms != 0 && state_ == Health::State::kUnhealthy && !drained() &&
           context_.executor.now_ms() - changed_ms_ >= service_.remove_after_ms;
  }

  // Begins an item.
  void describe(debug::Part& part) const;

 private:
  std::string verdict_key(size_t check) const;
  void update_state();

  const Context context_;
  const Declaration service_;
  const std::string host_;
  const std::string address_;  // host:port
  const OnChange on_change_;
  Health::State state_ = Health::State::kUnknown;
  std::optional<std::string> drain_;  // its reason
  uint64_t changed_ms_;
  std::deque<Monitor> monitors_;  // as service_.checks
};

}  // namespace gatehouse::agent
