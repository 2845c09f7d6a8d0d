#include "proxy/layer4/gateway.h"

#include <csignal>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "common/base/version.h"
#include "common/env/resource_limits.h"
#include "common/env/service.h"
#include "common/env/watchdog.h"
#include "common/httpio/server.h"
#include "common/log/reopen.h"
#include "common/loop/event_loop.h"
#include "common/loop/loop_threads.h"
#include "common/loop/signals.h"
#include "common/metrics/metrics.h"
#include "common/net/listener.h"
#include "common/net/tcp_dialer.h"
#include "common/web/answer.h"
#include "proxy/layer4/endpoints.h"
#include "proxy/layer4/forwarder.h"
#include "proxy/layer4/metrics.h"
#include "proxy/upstream/discovery.h"

namespace gatehouse::layer4 {

namespace {

uint64_t ms(std::chrono::milliseconds duration) { return static_cast<uint64_t>(duration.count()); }

// Whether a TLS server that has a certificate for the domain answers there.
Status check_tls(const Options& options, const std::shared_ptr<const tls::Context>& context,
                 const std::string& address) {
  loop::EventLoop loop;
  net::TcpDialerOptions dialing;
  dialing.timeout_ms = ms(options.dial_timeout);
  dialing.tls = context;
  dialing.server_name = options.discovery_srv;
  net::TcpDialer dialer(loop, dialing);
  Status outcome;
  std::unique_ptr<env::ByteStream> stream;
  std::unique_ptr<net::Dial> dial =
      dialer.dial("https://" + address, [&](Result<std::unique_ptr<env::ByteStream>> made) {
        if (made.ok()) {
          stream = *std::move(made);
        } else {
          outcome = made.status();
        }
        loop.stop();
      });
  loop.run();
  dial.reset();
  stream.reset();
  return outcome;
}

// Records of DNS say what they like: members are those that prove it, unless the operator says that
// anybody will do.
Result<std::vector<Endpoint>> discover(const Options& options, const log::Logger& logger) {
  const auto found = proxy::discover(
      {options.discovery_srv, options.discovery_srv_name, options.insecure_discovery}, logger);
  if (!found.ok()) return found.status();
  std::vector<Endpoint> endpoints;
  std::shared_ptr<const tls::Context> context;
  if (!options.insecure_discovery) {
    tls::ClientOptions tls;
    tls.ca_file = options.trusted_ca_file;
    Result<std::shared_ptr<const tls::Context>> made = tls::Context::client(tls);
    if (!made.ok()) return made.status().with_context("--trusted-ca-file");
    context = *std::move(made);
  }
  for (const proxy::DiscoveredMember& member : *found) {
    if (context != nullptr) {
      const Status checked = check_tls(options, context, member.address);
      if (!checked.ok()) {
        LOG_WARN(logger, "failed to validate endpoints from discover server",
                 {"address", member.address}, {"error", checked.message()});
        continue;
      }
    }
    endpoints.push_back({member.address, member.priority, member.weight});
  }
  if (endpoints.empty()) {
    return Status(StatusCode::kNotFound, "--discovery-srv " + options.discovery_srv +
                                             ": none of the members it names could be validated");
  }
  return endpoints;
}

Result<std::vector<Endpoint>> find_endpoints(const Options& options, const log::Logger& logger) {
  if (!options.discovery_srv.empty()) return discover(options, logger);
  std::vector<Endpoint> endpoints;
  for (const std::string& address : options.endpoints) endpoints.push_back({address});
  return endpoints;
}

// /metrics and /health.
class Admin final : public http::RequestHandler {
 public:
  Admin(const metrics::Registry& registry, const Endpoints& endpoints)
      : registry_(registry), endpoints_(endpoints) {}

  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    const std::string_view path = web::path_of(stream.request());
    web::Answer answer;
    if (path == "/metrics") {
      answer.content_type = metrics::kTextContentType;
      answer.body = registry_.serialize();
    } else if (path == "/health") {
      const bool healthy = endpoints_.any_in_use();
      answer.status = healthy ? 200 : 503;
      answer.body = healthy ? R"({"health":"true","reason":""})"
                            : R"({"health":"false","reason":"no endpoint is active"})";
    } else {
      answer = web::text_error(404, "404 page not found");
    }
    return web::answer_now(stream, answer);
  }

 private:
  const metrics::Registry& registry_;
  const Endpoints& endpoints_;
};

// One forwarder for each loop, made and destroyed on the loops' own threads.
class Forwarders final : public net::Listener::Handler {
 public:
  Forwarders(loop::LoopThreads& threads, Endpoints& endpoints, const Metrics& metrics,
             const Options& options, const log::Logger& logger)
      : threads_(threads), logger_(logger), all_(threads.size()) {
    std::random_device entropy;
    for (size_t i = 0; i < threads_.size(); ++i) {
      const uint64_t seed = entropy();
      threads_.run_on(i, [&] {
        all_[i] = std::make_unique<One>(threads_[i], ms(options.dial_timeout), endpoints, metrics,
                                        Forwarder::Options{ms(options.retry_delay),
                                                           ms(options.idle_timeout), seed},
                                        logger);
      });
    }
  }
  ~Forwarders() {
    for (size_t i = 0; i < threads_.size(); ++i) threads_.run_on(i, [&] { all_[i].reset(); });
  }

  // `done` on `loop`, when none of them has a connection.
  void drain(loop::EventLoop& loop, std::function<void()> done) {
    const auto left = std::make_shared<size_t>(threads_.size());  // touched on `loop` only
    for (size_t i = 0; i < threads_.size(); ++i) {
      threads_[i].post([this, i, left, &loop, done] {
        all_[i]->forwarder.drain([left, &loop, done] {
          loop.post([left, done] {
            if (--*left == 0) done();
          });
        });
      });
    }
  }
  void close_all() {
    for (size_t i = 0; i < threads_.size(); ++i) {
      threads_[i].post([this, i] { all_[i]->forwarder.close_all(); });
    }
  }

  void on_stream(size_t worker, std::unique_ptr<env::ByteStream> stream) override {
    all_[worker]->forwarder.accept(std::move(stream));
  }
  void on_accept_paused(const Status& why) override {
    LOG_WARN_LIMITED(logger_, "not accepting connections for a moment", {"error", why.message()});
  }

 private:
  struct One {
    One(loop::EventLoop& loop, uint64_t dial_ms, Endpoints& endpoints, const Metrics& metrics,
        const Forwarder::Options& options, const log::Logger& logger)
        : dialer(loop, {.timeout_ms = dial_ms}),
          forwarder(loop, dialer, endpoints, metrics, options, logger) {}
    net::TcpDialer dialer;
    Forwarder forwarder;
  };

  loop::LoopThreads& threads_;
  const log::Logger logger_;
  std::vector<std::unique_ptr<One>> all_;
};

void add_endpoint_metrics(metrics::Registry& registry, const Endpoints& endpoints) {
  for (size_t i = 0; i < endpoints.size(); ++i) {
    registry.computed_gauge("gatehouse_gateway_endpoint_active",
                            "1 if the member receives connections, 0 if it is marked down.",
                            [&endpoints, i] { return endpoints.in_use(i) ? 1.0 : 0.0; },
                            {{"endpoint", endpoints[i].address}});
  }
  registry
      .gauge_family("gatehouse_gateway_build_info",
                    "Always 1; the label holds the running version.", {"version"})
      .with({kVersion})
      .set(1);
  registry.add_process_metrics();
}

}  // namespace

Status run(const Options& options, loop::ListeningSockets& sockets, const log::Logger& logger) {
  Result<std::vector<Endpoint>> found = find_endpoints(options, logger);
  if (!found.ok()) return found.status();
  std::vector<std::string> addresses;
  for (const Endpoint& endpoint : *found) addresses.push_back(endpoint.address);

  loop::EventLoop loop;
  Endpoints endpoints(*std::move(found));
  metrics::Registry registry;
  const Metrics metrics(registry);
  add_endpoint_metrics(registry, endpoints);
  constexpr size_t kMaxDefaultThreads = 4;
  loop::LoopThreads threads("gateway", options.threads > 0
                                           ? options.threads
                                           : std::min(env::available_cpus(), kMaxDefaultThreads));
  Forwarders forwarders(threads, endpoints, metrics, options, logger);
  httpio::HttpServerOptions server;
  server.listener.socket.sockets = &sockets;
  httpio::HttpServer admin(
      loop, {&loop}, [&](env::Executor&) { return std::make_unique<Admin>(registry, endpoints); },
      server);

  const auto log_untold = [&logger](const Status& told) {
    if (!told.ok()) {
      LOG_WARN(logger, "failed to notify the service manager", {"error", told.message()});
    }
  };
  std::unique_ptr<net::Listener> listener;
  env::Timer cut_off(loop, [&] { forwarders.close_all(); });
  size_t serving = 2;  // the forwarders and /metrics
  const auto stopped = [&] {
    if (--serving == 0) loop.stop();
  };
  bool draining = false;
  const auto drain = [&] {
    if (std::exchange(draining, true)) return;
    log_untold(env::notify_supervisor("STOPPING=1"));
    listener.reset();
    cut_off.arm(ms(options.drain_timeout));
    // /metrics goes on until the connections have ended.
    forwarders.drain(loop, [&] {
      stopped();
      admin.drain(0, stopped);
    });
  };

  Status failed;
  auto listening = net::Listener::listen(loop, options.listen_address, threads.loops(), forwarders,
                                         server.listener);
  if (listening.ok()) {
    listener = *std::move(listening);
  } else {
    failed = listening.status();
  }
  if (failed.ok() && options.metrics_address) {
    const Result<net::Address> bound = admin.listen(*options.metrics_address);
    if (bound.ok()) {
      LOG_INFO(logger, "listening for metrics requests", {"address", bound->to_string()});
    } else {
      failed = bound.status();
    }
  }
  if (failed.ok()) failed = sockets.check_all_claimed();
  loop::SignalWatcher signals(loop, {SIGTERM, SIGINT, SIGHUP, SIGUSR1}, [&](int signal) {
    if (signal == SIGHUP) return log::reopen_files(logger);
    if (signal == SIGUSR1) return log::toggle_debug(logger, options.log.level);
    LOG_INFO(logger, "received signal; shutting down",
             {"signal", signal == SIGTERM ? "terminated" : "interrupt"},
             {"open-connections", metrics.open.value()}, {"limit", options.drain_timeout});
    drain();
  });
  if (failed.ok()) {
    LOG_INFO(logger, "ready to proxy client requests",
             {"address", listener->address().to_string()}, {"endpoints", addresses},
             {"threads", threads.size()});
    log_untold(env::notify_supervisor("READY=1"));
  } else {
    drain();
  }
  const std::vector<loop::EventLoop*> loops = threads.loops();
  const env::Watchdog watchdog(loop, {loops.begin(), loops.end()}, log_untold);
  loop.run();
  if (failed.ok()) LOG_INFO(logger, "stopped the gateway");
  return failed;
}

}  // namespace gatehouse::layer4
