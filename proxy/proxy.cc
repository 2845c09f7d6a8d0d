#include "proxy/proxy.h"

#include <algorithm>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/client_memory.h"
#include "common/base/version.h"
#include "common/env/resource_limits.h"
#include "common/loop/event_loop.h"
#include "common/loop/loop_threads.h"
#include "common/loop/signals.h"
#include "common/metrics/limits.h"
#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "proxy/entrances.h"
#include "proxy/lifecycle.h"
#include "proxy/process.h"
#include "proxy/reload.h"
#include "proxy/router.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {

namespace {

// One router for each loop. Made and destroyed on the loops' own threads.
class Routers {
 public:
  Routers(loop::LoopThreads& threads, Process& process, const Routes& routes,
          const std::optional<otlp::Options>& tracing)
      : threads_(threads), background_(process.background), routers_(threads.size()) {
    on_each([&](size_t i) {
      routers_[i] = std::make_unique<Router>(threads_[i], i, process, routes, tracing);
    });
  }
  ~Routers() {
    on_each([&](size_t i) { routers_[i].reset(); });
    background_.wait();  // its jobs post to the loops
  }

  // Soon, on the loops' threads.
  void set_endpoints(size_t route, const std::vector<std::string>& endpoints) {
    for (size_t i = 0; i < threads_.size(); ++i) {
      threads_[i].post(
          [this, i, route, endpoints] { routers_[i]->set_endpoints(route, endpoints); });
    }
  }
  // From the first loop's thread: it has what a proxy has only once.
  Router& first() { return *routers_.front(); }
  // Waits for that thread.
  Result<net::Address> listen_for_dns(const net::Address& address, const dns::Zones& zones) {
    Result<net::Address> bound = address;
    threads_.run_on(0, [&] { bound = first().listen_for_dns(address, zones); });
    return bound;
  }
  // That of the loop that asks.
  Router& on(const env::Executor& executor) {
    size_t i = 0;
    while (&threads_[i] != &executor) ++i;
    return *routers_[i];
  }

 private:
  template <typename F>
  void on_each(F task) {
    for (size_t i = 0; i < threads_.size(); ++i) threads_.run_on(i, [&] { task(i); });
  }

  loop::LoopThreads& threads_;
  env::BackgroundThreads& background_;
  std::vector<std::unique_ptr<Router>> routers_;
};

size_t thread_count(const Options& options) {
  // Every loop costs each member a connection, and a proxy shares its host with its clients.
  constexpr size_t kMaxDefaultThreads = 4;
  if (options.threads > 0) return options.threads;
  return std::min(env::available_cpus(), kMaxDefaultThreads);
}

// Other members for the running route of this name.
Status change_endpoints(const std::string& name, const Destination& destination,
                        const Routes& routes, Routers& routers) {
  const auto route = std::find_if(routes.begin(), routes.end(),
                                  [&](const auto& each) { return each->name == name; });
  if (route == routes.end()) {
    return Status(StatusCode::kFailedPrecondition, "it had none at the start");
  }
  GATEHOUSE_RETURN_IF_ERROR(check_new_endpoints(destination, **route));
  routers.set_endpoints(static_cast<size_t>(route - routes.begin()), destination.endpoints);
  return Status();
}

Status open_dns(const Options& options, Routers& routers, const log::Logger& logger) {
  if (!options.dns_address) return Status();
  const dns::Zones zones = dns_zones(options);
  const Result<net::Address> bound = routers.listen_for_dns(*options.dns_address, zones);
  if (!bound.ok()) return bound.status();
  LOG_INFO(logger, "listening for DNS queries", {"address", bound->to_string()},
           {"keys", zones.prefix});
  return Status();
}

}  // namespace

Status run(const Options& options, const std::function<ParsedOptions()>& parse,
           upgrade::Inheritance& inheritance, const log::Logger& logger) {
  loop::EventLoop loop;

  Process process(logger, max_body_bytes(options));
  process.sockets = &inheritance.sockets;
  process.has_predecessor = inheritance.predecessor.has_value();
  const Result<Routes> routes = load_routes(options, process);
  if (!routes.ok()) return routes.status();
  const Result<std::unique_ptr<tls::ReloadingContext>> client_tls = load_client_tls(options);
  if (!client_tls.ok()) return client_tls.status();
  if (*client_tls != nullptr) {
    for (const std::string& warning : tls::warnings(*(*client_tls)->current())) {
      LOG_WARN(logger, warning);
    }
  }

  auto audit = usage::AuditLog::open(options.audit, process.registry, logger);
  if (!audit.ok()) return audit.status();
  process.audit = *std::move(audit);
  process.registry.add_process_metrics();
  metrics::add_limits(process.registry);
  client_memory::configure(
      client_memory::bounds_for(env::available_memory_bytes(), options.response_memory_bytes));
  rpc::add_budget_metrics(process.registry, nullptr);
  tls::add_file_metrics(process.registry, "client", client_tls->get());
  metrics::add_dropped_log_lines(process.registry, [logger] { return logger.dropped_lines(); });
  process.registry
      .gauge_family("gatehouse_proxy_build_info", "Always 1; the label holds the running version.",
                    {"version"})
      .with({kVersion})
      .set(1);
  process.catalog.emplace(loop, service_sources(options), options.data_dir + "/services", logger);
  process.browsers = options.browsers;
  if (options.client_limits.any()) {
    process.client_limits.emplace(options.client_limits, process.registry, logger);
  }

  loop::LoopThreads threads("proxy", thread_count(options));
  Routers routers(threads, process, *routes, options.tracing);
  const auto router_on = [&routers](const env::Executor& executor) -> Router& {
    return routers.on(executor);
  };
  Entrances entrances(loop, threads.loops(), router_on, options, *routes, process);
  Lifecycle lifecycle({loop, threads, router_on, entrances, *routes, process, inheritance},
                      options);

  Status failed = lifecycle.prepare([&] {
    // DNS first: clients get every socket from systemd that is still unclaimed.
    GATEHOUSE_RETURN_IF_ERROR(open_dns(options, routers, logger));
    return entrances.open(client_tls->get());
  });
  Reload reload(loop, options,
                {parse,
                 [&](const std::string& route, const Destination& changed) {
                   return change_endpoints(route, changed, *routes, routers);
                 }},
                logger);
  loop::SignalWatcher signals(loop, {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2}, [&](int signal) {
    if (signal == SIGUSR2) return lifecycle.start_upgrade();
    if (signal == SIGUSR1) return log::toggle_debug(logger, options.log.level);
    if (signal == SIGHUP) return reload.now();
    LOG_INFO(logger, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"},
             {"in-flight-limit", options.drain_timeout});
    lifecycle.stop();
  });
  if (failed.ok()) {
    LOG_INFO(logger, "started gRPC proxy", {"address", options.listen_addr},
             {"endpoints", options.nowhere() ? std::vector<std::string>()
                                             : routes->back()->options.upstream.endpoints},
             {"threads", threads.size()});
    lifecycle.serve();
  } else {
    lifecycle.stop();
  }
  loop.run();
  if (failed.ok()) LOG_INFO(logger, "stopped gRPC proxy");
  return failed;
}

}  // namespace gatehouse::proxy
