#include "proxy/route.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/net/address.h"
#include "common/rpc/reflection.h"
#include "etcd/access/rpc_routes.h"
#include "etcd/client/methods.h"
#include "etcd/client/txn_splitter.h"
#include "etcd/errors.h"
#include "etcd/lasting_methods.h"
#include "etcd/rpcs.h"
#include "proxy/api/write.h"
#include "proxy/key_space/confined.h"
#include "proxy/mirrored_records.h"
#include "proxy/upstream/releases.h"
#include "proxy/usage/refused_writers.h"

namespace gatehouse::proxy {

namespace {

// Lets an uncontended Lock or Campaign finish: the proxy cannot see whether a call is queued.
constexpr uint64_t kWaitingCallGraceMs = 250;
constexpr uint64_t kLeaveQueuesPollMs = 10;

bool waits_for_other_clients(std::string_view path) {
  const etcd::Rpc* const rpc = etcd::find_rpc(path);
  return rpc != nullptr && rpc->waits;
}

net::TcpDialerOptions dialer_options(const RouteOptions& options,
                                     const tls::ReloadingContext* context) {
  net::TcpDialerOptions dialer{.proxy_variable = net::ProxyVariable::kHttps};
  dialer.timeout_ms = options.connect_timeout_ms;
  dialer.reloading_tls = context;
  dialer.server_name = options.tls_server_name;
  return dialer;
}

// Endpoints are checked when the flags are read; those of a member list are the cluster's word.
bool speaks_tls(const std::string& address, bool unless_stated) {
  const Result<net::Address> parsed = net::parse_address(address);
  if (!parsed.ok() || parsed->security == net::Address::Security::kClear) return false;
  return parsed->security == net::Address::Security::kTls || unless_stated;
}

bool has_host_name(const std::string& address) {
  const Result<net::Address> parsed = net::parse_address(address);
  return parsed.ok() && parsed->kind == net::Address::Kind::kTcp &&
         !loop::SocketAddress::ip(parsed->host, parsed->port).ok();
}

void add_mirror_metrics(metrics::Registry& registry, const mirror::Mirrors& mirrors) {
  registry.computed_gauge("etcd_grpc_proxy_cache_keys_total", "Total number of keys/ranges cached",
                          [&] {
                            size_t keys = 0;
                            const auto list = mirrors.list();
                            for (const auto& mirror : *list) {
                              keys += mirror->store.view()->tree.size();
                            }
                            return double(keys);
                          });
  registry.computed_gauge("gatehouse_proxy_cache_bytes", "Approximate memory used by mirrors.",
                          [&] { return double(mirrors.bytes()); });
  registry.computed_gauge("gatehouse_proxy_mirrors_by_use",
                          "Current number of mirrors created by --mirror-by-use.", [&] {
                            const auto list = mirrors.list();
                            return double(std::count_if(
                                list->begin(), list->end(),
                                [](const auto& mirror) { return mirror->automatic(); }));
                          });
  registry.computed_gauge(
      "gatehouse_proxy_mirrors_watched", "Current number of mirrors that serve watchers.", [&] {
        const auto list = mirrors.list();
        return double(
            std::ranges::count_if(*list, [](const auto& each) { return each->watchers() > 0; }));
      });
  // By name only those of the configuration: the others have the names that clients ask for.
  const auto configured = mirrors.list();
  for (const auto& mirror : *configured) {
    const metrics::Labels labels{{"prefix", mirror->prefix()}};
    registry.computed_gauge(
        "gatehouse_proxy_cache_revision", "Current revision of a mirror.",
        [mirror] { return double(mirror->store.revision()); }, labels);
    registry.computed_gauge(
        "gatehouse_proxy_cache_serving", "Whether a mirror answers reads (1) or members do (0).",
        [mirror] { return mirror->serving(/*authenticated=*/true) ? 1.0 : 0.0; }, labels);
  }
}

const char* cause_of_denial(const Shared& shared) {
  if (!shared.account) return "the proxy needs a --user who may read it";
  return shared.account->refusal().empty() ? "the proxy's --user may not read it"
                                           : "the proxy's --user cannot sign in";
}

// Anyone may read these, so they name only configured prefixes, files and services, and anonymous
// writers, as the metrics do. DNS reports on its own mirror.
std::vector<std::string> other_problems(const Shared& shared, uint64_t now_ms) {
  std::vector<std::string> problems;
  if (shared.name.empty()) problems = shared.process.host_problems();
  problems.append_range(
      usage::quota_problems(shared.brake, shared.usage.history->has_public_names(), now_ms));
  const auto list = shared.mirrors.list();
  for (const auto& each : *list) {
    if (each->automatic() || shared.mirrors.is_internal(*each)) continue;
    if (each->state() != mirror::State::kDenied) continue;
    problems.emplace_back("mirror ")
        .append(each->whole() ? "\"\"" : each->prefix())
        .append(": ")
        .append(cause_of_denial(shared));
  }
  return problems;
}

}  // namespace

Shared::Shared(Process& the_process, std::string the_name, RouteOptions the_options,
               const mirror::MirrorsOptions& mirrors_options)
    : process(the_process),
      name(std::move(the_name)),
      options(std::move(the_options)),
      registry(name.empty() ? process.registry
                            : own_registry.emplace(process.registry,
                                                   metrics::Labels{{"route", name}})),
      mirrors(mirrors_options) {
  add_mirror_metrics(registry, mirrors);
}

Route::Route(loop::EventLoop& loop, Shared& shared, const RouteOptions& options,
             trace::Tracer* tracer, rpc::LastingCalls& lasting)
    : loop_(loop),
      shared_(shared),
      options_(options),
      clear_(loop, dialer_options(options, nullptr)),
      tls_(loop, dialer_options(options, shared.member_tls.get())),
      http_tls_(loop, dialer_options(options, shared.member_http_tls.get())),
      server_metrics_(shared.registry),
      call_log_(server_metrics_, shared.logger),
      server_(options.server,
              options.log_calls ? static_cast<rpc::ServerObserver*>(&call_log_) : &server_metrics_),
      upstream_(
          loop, entropy_,
          [this](const std::string& address) -> net::Dialer& { return dialer_for(address, tls_); },
          [&] {
            upstream::Options upstream = options.upstream;
            upstream.table = &shared.endpoints;
            upstream.brake = &shared.brake;
            upstream.http_dialer_for = [this](const std::string& address) -> net::Dialer& {
              return dialer_for(address, http_tls_);
            };
            upstream.voucher = shared.voucher.get();
            if (shared.account) upstream.account = &*shared.account;
            upstream.verifies_account = upstream.first_loop;
            upstream.connection_for = [this](const std::string& address) {
              return connection_for(address);
            };
            upstream.name_dialer_for = [this](const std::string& address) {
              return has_host_name(address) ? &dialer_for(address, tls_) : nullptr;
            };
            return upstream;
          }(),
          shared.logger, shared.upstream_metrics),
      keep_alives_(upstream_, options.services.limits, shared.mirror_metrics),
      from_mirrors_(shared.mirrors, upstream_, shared.mirror_metrics, options.services.limits),
      local_(server_, loop),
      gateway_(loop, local_, tokens_, shared.process.transcoder, shared.gateway_metrics,
               [&] {
                 gateway::Limits limits = options.gateway;
                 limits.background = &shared.process.background;
                 return limits;
               }()),
      own_calls_(upstream_, {.repeat = upstream::Repeat::kNever, .own = true}),
      own_watches_(upstream_, {.stream = true, .repeat = upstream::Repeat::kNever, .own = true}),
      http_dialer_(upstream_,
                   [this](const std::string& address) -> net::NameDialer& {
                     return dialer_for(address, http_tls_);
                   }),
      admin_{upstream_, http_dialer_, shared.process.shutting_down,
             [&shared] { return dns_access_problem(shared.mirrors); },
             [&shared, &loop] { return other_problems(shared, loop.now_ms()); }} {
  if (tracer != nullptr) server_.trace_with(*tracer);
  if (options.upstream.first_loop && shared.member_tls != nullptr) {
    member_handshakes_.emplace(loop, tls_, [this] {
      std::vector<std::string> addresses = upstream_.endpoints();
      std::erase_if(addresses, [this](const std::string& address) {
        return !speaks_tls(address, options_.tls_unless_stated);
      });
      return addresses;
    });
  }
  if (!options.key_namespace.empty()) {
    key_space_.emplace(options.key_namespace);
    confined_.emplace(options.server);
  }
  api::Options services = options.services;
  services.registered = &shared.registered;
  if (shared.order) services.order = &*shared.order;
  api::add_services(confined_ ? *confined_ : server_, upstream_, services, keep_alives_,
                    from_mirrors_);
  if (shared.voucher) {
    certificate_locks_.emplace(
        confined_ ? *confined_ : server_, upstream_, services.limits,
        shared.mirrors.any() ? api::floor_raiser(from_mirrors_.reader, /*keys=*/true) : nullptr);
  }
  if (confined_) key_space::add_confined(server_, *confined_, *key_space_);
  if (options.feeds_mirrors && shared.mirrors.any()) {
    keeper_.emplace(shared.mirrors, upstream_, shared.mirror_metrics, shared.mirror_copies.get());
  }
  shared.process.health.add_to(server_, [this](UniqueFunction<void(bool)> done) {
    return admin::check_members(
        upstream_,
        [done = std::move(done)](const std::string& failure) mutable { done(failure.empty()); });
  });
  rpc::add_reflection(server_);
  // The watch service ends its streams itself, after sending their progress.
  lasting.watch_over(server_, [](std::string_view path) {
    return etcd::is_lasting_method(path) && path != client::kWatch.path;
  });
  waiting_calls_.watch_over(server_, waits_for_other_clients);
  if (options.idle_method_metrics) server_metrics_.prepare(server_.methods());
  usage::add_proxy_service(server_, upstream_, shared.usage, shared.process.background,
                           options.key_namespace);
  recorder_.attach_to(server_, canonical::Purpose::kForward);
  if (options.v2) {
    for_v2_ = std::make_unique<rpc::LocalTarget>(server_, loop);
    v2_splitter_ = std::make_unique<client::TxnSplitter>(
        *for_v2_, [this] { return upstream::withstands_txn_reads(members()); });
    v2_ = std::make_unique<v2keys::Service>(loop, *v2_splitter_, tokens_, *options.v2,
                                            web::Cors::any());
    if (options.ends_v2_nodes) {
      v2_expiry_.emplace(loop, entropy_, own_calls_, own_watches_,
                         options.key_namespace + options.v2->prefix);
    }
  }
  if (options.member_sync_interval_ms > 0 && options.upstream.first_loop) {
    member_sync_ = std::make_unique<upstream::MemberSync>(
        upstream_, options.member_sync_interval_ms, options.own_addresses);
  }
  show();
  etcd::check_rpc_routes(server_);
}

void Route::show() {
  const auto add = [this](std::string_view page, debug::Pages::Tell tell) {
    sources_.push_back(shared_.process.pages.add(page, options_.name, loop_, std::move(tell)));
  };
  add(kUpstreamsPage, [this](debug::Part& part) { upstream_.tell(part); });
  add(kHeldPage, [this](debug::Part& part) { upstream_.queue().describe(part); });
  add(kQueuesPage, [this](debug::Part& part) {
    if (!part.item()) return;
    part.add("keep_alives", keep_alives_.waiting());
    part.add("held_calls", upstream_.calls_held());
    part.add("rest_calls", local_.calls_in_flight());
    if (shared_.name.empty()) shared_.process.describe_host_queues(loop_, part);
  });
  add(kWatchersPage, [this](debug::Part& part) { from_mirrors_.watch.tell(part); });
  if (keeper_) add(kMirrorsPage, [this](debug::Part& part) { keeper_->describe(part); });
}

void Route::end_waiting_calls() {
  upstream_.end_outage_wait();
  from_mirrors_.watch.stop();
  waiting_calls_timer_.emplace(loop_, [this] {
    // The open calls keep the process running, up to its drain timeout, until the keys are deleted.
    if (certificate_locks_ && !certificate_locks_->leave_queues()) {
      return waiting_calls_timer_->arm(kLeaveQueuesPollMs);
    }
    waiting_calls_.end_all(etcd::errors::kStopped.status());
  });
  waiting_calls_timer_->arm(kWaitingCallGraceMs);
}

std::unique_ptr<http::StreamHandler> Route::start_call(http::ServerStream& stream) {
  return server_.start(stream, loop_);
}

net::TcpDialer& Route::dialer_for(const std::string& address, net::TcpDialer& over_tls) {
  return speaks_tls(address, options_.tls_unless_stated) ? over_tls : clear_;
}

rpc::SubchannelOptions Route::connection_for(const std::string& address) const {
  rpc::SubchannelOptions connection = options_.connection;
  const Result<net::Address> parsed = net::parse_address(address);
  connection.authority =
      parsed.ok() && parsed->kind == net::Address::Kind::kTcp ? parsed->to_string() : "localhost";
  connection.tls = speaks_tls(address, options_.tls_unless_stated);
  return connection;
}

}  // namespace gatehouse::proxy
