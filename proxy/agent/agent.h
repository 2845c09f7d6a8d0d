// Agent: what a proxy has of the services of its host: their checks over real sockets, and its own
// way to the members for their records.
//
// Thread: the loop's, which is the upstream's, too.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/base/unique_function.h"
#include "common/debug/part.h"
#include "common/log/log.h"
#include "common/loop/child_processes.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "common/net/tcp_dialer.h"
#include "proxy/agent/checks/tls_dialers.h"
#include "proxy/agent/registration/host_address.h"
#include "proxy/agent/registration/local_services.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::agent {

struct AgentOptions {
  LocalServices::Options services;
  std::string host_address;  // "": that by which the members are reached
};

class Agent {
 public:
  // All that is referred to outlives it. `heartbeats` may be null if there are no TTL checks.
  Agent(loop::EventLoop& loop, upstream::Upstream& upstream, const AgentOptions& options,
        metrics::Registry& registry, const log::Logger& logger, const Heartbeats* heartbeats);

  // As LocalServices has them.
  void declare(const Declared& declared);
  std::string hand_over() { return services_.hand_over(); }
  void take_over(const std::string& state) { services_.take_over(state); }
  void withdraw(UniqueFunction<void()> done) { services_.withdraw(std::move(done)); }
  void describe(debug::Part& part) const { services_.describe(part); }
  // An item for each error in the declarations.
  void describe_rejected(debug::Part& part) const;

 private:
  void on_address(const std::string& address);
  void check_connections();

  loop::EventLoop& loop_;
  upstream::Upstream& upstream_;
  const log::Logger logger_;
  const Metrics metrics_;
  upstream::Target members_;
  net::TcpDialer dialer_;
  loop::ChildProcesses commands_;
  TlsDialers tls_dialers_;
  LocalServices services_;
  std::vector<std::string> rejected_;
  uint64_t seen_connection_ = 0;
  env::Timer connection_timer_{loop_, [this] { check_connections(); }};
  std::string address_;
  std::optional<HostAddress> host_address_;  // from the first service on, where it is wanted
};

}  // namespace gatehouse::agent
