#include "proxy/proxy.h"

#include <algorithm>
#include <csignal>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/version.h"
#include "common/env/service.h"
#include "common/env/watchdog.h"
#include "common/loop/event_loop.h"
#include "common/loop/loop_threads.h"
#include "common/loop/signals.h"
#include "common/metrics/limits.h"
#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "etcd/errors.h"
#include "proxy/entrances.h"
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
  // Soon, on the loops' threads.
  void end_lasting_calls(const Status& why) {
    for (size_t i = 0; i < threads_.size(); ++i) {
      threads_[i].post([this, i, why] { routers_[i]->end_lasting_calls(why); });
    }
  }
  // From the first loop's thread: it has what a proxy has only once.
  Router& first() { return *routers_.front(); }
  // Waits for that thread.
  Result<net::Address> listen_for_dns(const net::Address& address, const dns::Zones& zones) {
    Result<net::Address> bound = address;
    on_loop(0, [&] { bound = first().listen_for_dns(address, zones); });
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
    for (size_t i = 0; i < threads_.size(); ++i) on_loop(i, [&] { task(i); });
  }

  template <typename F>
  void on_loop(size_t i, F task) {
    std::promise<void> done;
    threads_[i].post([&] {
      task();
      done.set_value();
    });
    done.get_future().wait();
  }

  loop::LoopThreads& threads_;
  env::BackgroundThreads& background_;
  std::vector<std::unique_ptr<Router>> routers_;
};

size_t thread_count(const Options& options) {
  return options.threads > 0 ? options.threads : loop::usable_cores();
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
           const log::Logger& logger) {
  loop::EventLoop loop;

  Process process(logger, max_body_bytes(options));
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
  rpc::add_budget_metrics(process.registry,
                          process.response_budget.emplace(options.response_memory_bytes));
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
  Entrances entrances(
      loop, threads.loops(),
      [&routers](const env::Executor& executor) -> Router& { return routers.on(executor); },
      options, *routes, process);

  const auto log_untold = [&logger](const Status& told) {
    if (!told.ok()) {
      LOG_WARN(logger, "failed to notify the service manager", {"error", told.message()});
    }
  };
  size_t serving = 2;  // the entrances and the registration
  const auto stopped = [&] {
    if (--serving == 0) loop.stop();
  };
  bool draining = false;
  const auto drain = [&] {
    if (std::exchange(draining, true)) return;
    log_untold(env::notify_supervisor("STOPPING=1"));
    process.shutting_down = true;
    process.health.shut_down();
    routers.end_lasting_calls(etcd::errors::kStopped.status());
    entrances.drain(static_cast<uint64_t>(options.drain_timeout.count()), stopped);
    threads[0].post([&] {
      routers.first().withdraw_registration([&] { loop.post(stopped); });
    });
  };

  Status failed = entrances.open(client_tls->get());
  if (failed.ok()) failed = open_dns(options, routers, logger);
  Reload reload(loop, options,
                {parse,
                 [&](const std::string& route, const Destination& changed) {
                   return change_endpoints(route, changed, *routes, routers);
                 }},
                logger);
  loop::SignalWatcher signals(loop, {SIGTERM, SIGINT, SIGHUP, SIGUSR1}, [&](int signal) {
    if (signal == SIGUSR1) return log::toggle_debug(logger, options.log.level);
    if (signal == SIGHUP) return reload.now();
    LOG_INFO(logger, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"},
             {"in-flight-limit", options.drain_timeout});
    drain();
  });
  if (failed.ok()) {
    LOG_INFO(logger, "started gRPC proxy", {"address", options.listen_addr},
             {"endpoints", options.nowhere() ? std::vector<std::string>()
                                             : routes->back()->options.upstream.endpoints},
             {"threads", threads.size()});
    log_untold(env::notify_supervisor("READY=1"));
    threads[0].post([&] { routers.first().begin_registration(); });
    process.catalog->open([&](local_services::Declared declared) {
      threads[0].post([&, declared = std::move(declared)] { routers.first().declare(declared); });
    });
  } else {
    drain();
  }
  const std::vector<loop::EventLoop*> loops = threads.loops();
  const env::Watchdog watchdog(loop, {loops.begin(), loops.end()}, log_untold);
  loop.run();
  if (failed.ok()) LOG_INFO(logger, "stopped gRPC proxy");
  return failed;
}

}  // namespace gatehouse::proxy
