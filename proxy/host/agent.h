// Agent: what a proxy does for its host. It checks and registers the host's services, answers DNS,
// renders templates, and registers the proxy itself. It is a client of the proxy: it reaches the
// members only through a sources::Cluster, and no other client's request passes through it.
//
//   off duty ── begin() ──> on duty ── hand_over() ──> off duty
//                              └────── withdraw() ───> finished
//
// Thread: the loop's, which is also the cluster's executor.
#pragma once

#include <list>
#include <memory>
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
#include "common/tls/reloading_context.h"
#include "proxy/advertise/registration.h"
#include "proxy/advertise/roster.h"
#include "proxy/host/checks/tls_dialers.h"
#include "proxy/host/declarations/store.h"
#include "proxy/host/dns/server.h"
#include "proxy/host/drain_guard.h"
#include "proxy/host/problems.h"
#include "proxy/host/registration/host_address.h"
#include "proxy/host/registration/local_services.h"
#include "proxy/host/templates/templates.h"

namespace gatehouse::agent {

struct AgentOptions {
  LocalServices::Options services;
  std::string host_address;  // "": the one from which the members are reached
  std::string key_namespace;
  size_t max_input_bytes = SIZE_MAX;                            // of all templates together
  std::optional<advertise::Registration::Options> resolver;     // --resolver-prefix
  const tls::ReloadingContext* member_tls = nullptr;            // outlives the agent
  templates::FailingFiles* failing_files = nullptr;             // likewise; required
  HostProblems* problems = nullptr;                             // likewise; required
};

class Agent {
 public:
  // All references outlive it. It keeps `roster` current if it has `options.resolver`.
  Agent(loop::EventLoop& loop, sources::Cluster& cluster, AgentOptions options,
        metrics::Registry& registry, Store& store, advertise::Roster& roster);

  // May be called on any thread.
  env::Executor& executor() const { return loop_; }

  // At most once. `records` outlives the agent. See dns::Server::listen().
  Result<net::Address> listen_for_dns(const net::Address& address, dns::Zones zones,
                                      sources::RecordSource& records,
                                      loop::ListeningSockets* sockets);
  dns::Server* dns() const { return dns_.get(); }  // null without listen_for_dns()

  // `inherited` is empty, or the result of hand_over() in this or the previous process.
  void begin(const std::string& inherited);
  // On duty. Replaces all earlier declarations.
  void declare(const Declared& declared);
  // After declare().
  void change(const ServiceChange& change);
  // Deletes the records of a service or of kWholeHost, if enough other instances remain. After a
  // success, they stay deleted until end_guard(), by when the drain should have been declared.
  // `done` may be called at once.
  void guard_drain(const std::string& id, uint64_t min_healthy, uint64_t deadline_ms,
                   DrainGuard::Done done);
  void end_guard(const std::string& id);
  // Leaves the records and files in place for the next process, and returns what that needs.
  std::string hand_over();
  // Deregisters the host. `done` is called in a later turn.
  void withdraw(UniqueFunction<void()> done);

  void describe_services(debug::Part& part) const;
  void describe_kept(debug::Part& part) const { kept_.describe(part); }
  void describe_templates(debug::Part& part) const;
  // An item for each error and warning about the declarations.
  void describe_rejected(debug::Part& part) const;

 private:
  void prepare(bool needs_address);
  void on_address(const std::string& address);
  void tick();
  void publish_problems();

  loop::EventLoop& loop_;
  sources::Cluster& cluster_;
  const AgentOptions options_;
  metrics::Registry& registry_;
  Store& store_;
  advertise::Roster& roster_;
  const log::Logger logger_ = cluster_.logger();
  const Metrics metrics_{registry_};
  net::TcpDialer dialer_;
  loop::ChildProcesses commands_{loop_};
  TlsDialers tls_dialers_;
  sources::MemoryLimit input_limit_{options_.max_input_bytes};
  sources::KeptContext kept_{loop_,     cluster_, dialer_, options_.services.prefix,
                             registry_, logger_};
  std::unique_ptr<dns::Server> dns_;
  std::unique_ptr<LocalServices> services_;          // from begin() on
  std::unique_ptr<templates::Templates> templates_;  // from the first template on
  std::unique_ptr<advertise::Registration> own_record_;
  std::unique_ptr<sources::PrefixSet> proxy_records_;
  std::list<DrainGuard> guards_;
  std::vector<std::string> rejected_;
  bool on_duty_ = false;
  bool registers_ = false;  // it has a service or a group
  uint64_t seen_connection_ = 0;
  uint64_t seen_resumes_ = 0;
  env::Timer tick_timer_{loop_, [this] { tick(); }};
  std::string address_ = options_.host_address;
  std::optional<HostAddress> host_address_;  // once it is needed, unless it is configured
};

}  // namespace gatehouse::agent
