#include "proxy/node.h"

#include <algorithm>
#include <cstdio>
#include <iterator>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/version.h"
#include "common/env/resource_limits.h"
#include "common/tls/faults.h"
#include "common/tls/file_metrics.h"
#include "proxy/greeting.h"
#include "proxy/options/files.h"
#include "proxy/remote_certificates.h"
#include "proxy/settings.h"

namespace gatehouse::proxy {
namespace {

size_t thread_count(const Options& options) {
  // Every loop costs each member a connection, and a proxy shares its host with its clients.
  constexpr size_t kMaxDefaultThreads = 4;
  if (options.threads > 0) return options.threads;
  return std::min(env::available_cpus(), kMaxDefaultThreads);
}

}  // namespace

// One router for each loop. Made and destroyed on the loops' own threads.
class Node::Routers {
 public:
  Routers(loop::LoopThreads& threads, Process& process, HostState& host, const Routes& routes,
          const std::optional<otlp::Options>& tracing)
      : threads_(threads), background_(process.background), routers_(threads.size()) {
    on_each([&](size_t i) {
      routers_[i] = std::make_unique<Router>(threads_[i], i, process, host, routes, tracing);
    });
  }
  ~Routers() {
    on_each([&](size_t i) { routers_[i].reset(); });
    background_.wait();  // its jobs post to the loops
  }

  // Takes effect in a later turn of the first loop, and then for all loops.
  void set_endpoints(size_t route, const std::vector<std::string>& endpoints) {
    threads_[0].post([this, route, endpoints] {
      first().set_endpoints(route, endpoints);
      first().members(route).choose_again();
    });
  }
  // From the first loop's thread: it has what a proxy has only once.
  Router& first() { return *routers_.front(); }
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

Node::Node(loop::EventLoop& main_loop, const Options& options, env::FileSystem& files,
           upgrade::Inheritance& inheritance, const log::Logger& logger)
    : loop_(main_loop),
      options_(options),
      files_(files),
      inheritance_(inheritance),
      process_(logger, max_body_bytes(options)) {
  process_.sockets = &inheritance.sockets;
  process_.local_clients = std::make_shared<usage::LocalClients>(inheritance.sockets);
  process_.has_predecessor = inheritance.predecessor.has_value();
  process_.host_problems = [this] { return host_.problem_lines(); };
  process_.describe_host_queues = [this](const env::Executor& loop, debug::Part& part) {
    if (host_.agent == nullptr || &host_.agent->executor() != &loop) return;
    if (const dns::Server* const dns = host_.agent->dns()) {
      part.add("dns_connections", dns->connections()).add("dns_lease_calls", dns->lease_calls());
    }
  };
  host_.api = {options.dns.prefix, options.services_domain,
               agent_options(options).services.lease.lifetime_ms()};
}

Node::~Node() {
  if (!threads_) return;
  threads_->run_on(0, [this] {
    agent_pages_.clear();
    host_.agent = nullptr;
    agent_.reset();
    dns_records_.reset();
  });
}

Status Node::load() {
  // A first start serves the valid declarations. In an upgrade, the old process may have them all.
  if (process_.has_predecessor) GATEHOUSE_RETURN_IF_ERROR(check_declarations(options_));
  Result<Routes> routes = load_routes(options_, process_, files_);
  if (!routes.ok()) return routes.status();
  routes_ = *std::move(routes);
  Result<std::unique_ptr<tls::ReloadingContext>> client_tls = load_client_tls(options_);
  if (!client_tls.ok()) return client_tls.status();
  client_tls_ = *std::move(client_tls);
  if (client_tls_ != nullptr) {
    for (const std::string& warning : tls::warnings(*client_tls_->current())) {
      LOG_WARN(logger_, warning);
    }
  }

  auto audit = usage::AuditLog::open(options_.audit, process_.registry, logger_);
  if (!audit.ok()) return audit.status();
  process_.audit = *std::move(audit);
  tls::add_file_metrics(process_.registry, "client", client_tls_.get());
  add_remote_expiry(process_.registry, "client", "client", client_tls_.get(), logger_);
  process_.registry
      .gauge_family("gatehouse_proxy_build_info", "Always 1; the label holds the running version.",
                    {"version"})
      .with({kVersion})
      .set(1);
  host_.declarations.emplace(loop_, service_sources(options_), options_.data_dir + "/services",
                             logger_);
  process_.browsers = options_.browsers;
  for (const Options::Route& route : options_.routes) {
    std::ranges::copy(route.hosts, std::back_inserter(process_.browsers.own_hosts));
  }
  if (options_.client_limits.any()) {
    process_.client_limits.emplace(options_.client_limits, process_.registry, logger_);
  }
  return Status();
}

Status Node::start() {
  CHECK(!threads_);
  GATEHOUSE_RETURN_IF_ERROR(load());
  CHECK(host_.declarations.has_value());
  threads_.emplace("proxy", thread_count(options_));
  routers_ = std::make_unique<Routers>(*threads_, process_, host_, routes_, options_.tracing);
  if (!options_.nowhere()) threads_->run_on(0, [this] { create_agent(); });
  const auto router_on = [&routers = *routers_](const env::Executor& executor) -> Router& {
    return routers.on(executor);
  };
  entrances_.emplace(loop_, threads_->loops(), router_on, options_, routes_, process_);
  lifecycle_.emplace(Lifecycle::Parts{loop_, *threads_, router_on, *entrances_, routes_, process_,
                                      *host_.declarations, inheritance_, agent_.get()},
                     options_);
  prepared_ = lifecycle_->prepare([this] {
    // DNS first: clients get every socket from systemd that is still unclaimed.
    GATEHOUSE_RETURN_IF_ERROR(open_dns());
    return entrances_->open(client_tls_.get());
  });
  return Status();
}

void Node::create_agent() {
  CHECK(threads_ && host_.declarations && routes_.back()->name.empty());
  loop::EventLoop& first = (*threads_)[0];
  agent::AgentOptions options = agent_options(options_);
  options.failing_files = &host_.failing_files;
  options.problems = &host_.problems;
  options.member_tls = routes_.back()->member_tls.get();
  host_cluster_.emplace(routers_->first().members(routes_.size() - 1),
                        routes_.back()->mirror_metrics.lost_events);
  agent_ =
      std::make_unique<agent::Agent>(first, *host_cluster_, std::move(options), process_.registry,
                                     *host_.declarations, routes_.back()->registered);
  host_.agent = agent_.get();
  const auto add_page = [&](std::string_view name, auto describe) {
    agent_pages_.push_back(
        process_.pages.add(name, "loop 0", first, std::bind_front(describe, agent_.get())));
  };
  add_page(kServicesPage, &agent::Agent::describe_services);
  add_page(kDeclarationsPage, &agent::Agent::describe_rejected);
  add_page(kKeptPage, &agent::Agent::describe_kept);
  add_page(kTemplatesPage, &agent::Agent::describe_templates);
}

Status Node::open_dns() {
  if (!options_.dns_address) return Status();
  const dns::Zones zones = dns_zones(options_);
  CHECK(threads_ && agent_);
  Result<net::Address> bound = *options_.dns_address;
  threads_->run_on(0, [&] {
    dns_records_ = std::make_unique<MirroredRecords>(agent_->executor(), routes_.back()->mirrors);
    bound = agent_->listen_for_dns(*bound, zones, *dns_records_, process_.sockets);
  });
  if (!bound.ok()) return bound.status();
  LOG_INFO(logger_, "listening for DNS queries", {"address", bound->to_string()},
           {"keys", zones.prefix});
  return Status();
}

Status Node::serve() {
  CHECK(lifecycle_.has_value());
  if (prepared_.ok()) {
    const std::vector<std::string> endpoints = options_.nowhere()
                                                   ? std::vector<std::string>()
                                                   : routes_.back()->options.upstream.endpoints;
    if (options_.log_is_for_a_person) {
      std::fputs(greeting(entrances_->client_address(), client_tls_ != nullptr, endpoints).c_str(),
                 stderr);
    } else {
      LOG_INFO(logger_, "started gRPC proxy", {"address", options_.listen_addr},
               {"endpoints", endpoints}, {"threads", threads_->size()});
    }
    lifecycle_->serve();
  } else {
    lifecycle_->stop();
  }
  loop_.run();
  if (prepared_.ok()) LOG_INFO(logger_, "stopped gRPC proxy");
  return prepared_;
}

Status Node::change_endpoints(const std::string& name, const Destination& destination) {
  const auto route = std::find_if(routes_.begin(), routes_.end(),
                                  [&](const auto& each) { return each->name == name; });
  if (route == routes_.end()) {
    return Status(StatusCode::kFailedPrecondition,
                  "the route had no endpoints at startup; restart the proxy");
  }
  GATEHOUSE_RETURN_IF_ERROR(check_new_endpoints(destination, **route));
  routers_->set_endpoints(static_cast<size_t>(route - routes_.begin()), destination.endpoints);
  return Status();
}

}  // namespace gatehouse::proxy
