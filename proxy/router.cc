#include "proxy/router.h"

#include <algorithm>
#include <utility>

#include "common/web/answer.h"
#include "common/web/caching.h"
#include "etcd/access/debug_access.h"
#include "etcd/gateway/forgery.h"
#include "etcd/gateway/gateway.h"
#include "etcd/gateway/openapi.h"
#include "etcd/lasting_methods.h"
#include "etcd/transcode/envelope.h"
#include "etcd/ui/members.h"
#include "etcd/ui/page.h"
#include "etcd/usage/http_audit.h"
#include "etcd/usage/pages.h"
#include "etcd/v2keys/service.h"
#include "proxy/admin/admin.h"
#include "proxy/admin/members_page.h"
#include "proxy/heaviest.h"
#include "proxy/identity/certificate_users.h"
#include "proxy/options/options.h"
#include "proxy/queued_requests.h"

namespace gatehouse::proxy {

namespace {

constexpr uint64_t kMemberTlsCheckMs = 5'000;  // as for the listeners' files

std::unique_ptr<http::StreamHandler> refuse(http::ServerStream& stream, const Status& status,
                                            web::Answer answer) {
  if (rpc::Server::is_grpc(stream.request())) return rpc::Server::refuse(stream, status);
  answer.body = transcode::error_body(status);
  return web::answer_now(stream, answer);
}

}  // namespace

Router::Router(loop::EventLoop& loop, size_t index, Process& process, HostState& host,
               const Routes& routes, const std::optional<otlp::Options>& tracing)
    : loop_(loop),
      process_(process),
      host_(host),
      all_routes_(routes),
      to_collector_(loop, {}),
      spans_(tracing ? std::make_unique<otlp::Exporter>(loop, entropy_, to_collector_, *tracing,
                                                        process.logger, process.registry)
                     : nullptr),
      unrouted_(
          process.registry.counter("gatehouse_proxy_unrouted_requests_total",
                                   "Requests rejected because no route matches their host.")) {
  for (const auto& shared : routes) {
    RouteOptions options = shared->options;
    options.upstream.first_loop = index == 0;
    options.feeds_mirrors = index == 0;
    options.ends_v2_nodes = index == 0;
    const std::string suffix = shared->name.empty() ? "" : ", " + shared->name;
    options.name = "loop " + std::to_string(index) + suffix;
    routes_.push_back(std::make_unique<Route>(loop, *shared, options,
                                              spans_ ? &spans_->tracer() : nullptr, lasting_));
    Route& route = *routes_.back();
    access_.try_emplace(&route, route, suffix);
    for (const std::string& name : options.hosts) by_host_.emplace(name, routes_.back().get());
    if (shared->name.empty()) others_ = routes_.back().get();
  }
  process.health.add_to(own_);
  lasting_.watch_over(own_, etcd::is_lasting_method);
  const auto dials_tls = [](const auto& shared) { return shared->member_tls != nullptr; };
  if (index == 0 && std::ranges::any_of(routes, dials_tls)) {
    member_tls_timer_.emplace(loop, [this, &routes] { check_member_tls(routes); });
    member_tls_timer_->arm(kMemberTlsCheckMs);
  }
}

// A connection can last for months without another dial, and must end when its CA is removed.
void Router::check_member_tls(const Routes& routes) {
  for (const auto& shared : routes) {
    if (shared->member_tls == nullptr) continue;
    // They log their own errors.
    static_cast<void>(shared->member_tls->fresh());
    static_cast<void>(shared->member_http_tls->fresh());
  }
  member_tls_timer_->arm(kMemberTlsCheckMs);
}

Router::Table Router::make_table() {
  using enum etcd::HttpMethods;
  using enum etcd::HttpPermission;
  const auto ask_members = [](auto handler) {
    return
        [handler](auto& stream, Route* route) { return handler(stream, route->admin_context()); };
  };
  const auto for_host = [this](auto handler) {
    return [this, handler](auto& stream, Route* route) { return handler(stream, *route, host_); };
  };
  return {
      {{{"/v3/*", "/v3beta/*", "/v3alpha/*"},
        kAny,
        kAsCaller,
        {.rate_limited = true, .gateway = true}},
       [](auto& stream, Route* route) { return route->rest().start(stream); }},
      {{{"/v3", "/v3beta", "/v3alpha"}, kAny, kAsCaller, {.without_cluster = true}},
       [](auto& stream, Route*) { return etcd::redirect_to_subtree(stream, web::Cors::any()); }},
      {{{"/v2", "/v2/*"}, kAny, kAsCaller, {.rate_limited = true}},
       [](auto& stream, Route* route) {
         return route->v2() ? route->v2()->start(stream) : nullptr;
       }},
      {{{gateway::kOpenApiPath}, kGetOrHead, kPublic},
       [](auto& stream, Route*) { return gateway::start_openapi(stream, web::Cors::any()); }},
      {{{"/health", "/proxy/health"}, kGet, kPublic, {.metrics_port = true}},
       ask_members(admin::start_members_health)},
      {{{"/livez", "/livez/serving"},
        kGet,
        kPublic,
        {.metrics_port = true, .without_cluster = true}},
       [](auto& stream, Route*) { return admin::start_livez(stream); }},
      {{{"/readyz", "/readyz/linearizable_read"}, kGet, kPublic, {.metrics_port = true}},
       ask_members(admin::start_readyz)},
      {{{"/version"}, kGet, kPublic, {.metrics_port = true}}, ask_members(admin::start_fetch)},
      // A member's metrics, as in etcd's proxy.
      {{{"/metrics"}, kAny, kPublic, {.metrics_port = true}}, ask_members(admin::start_fetch)},
      {{{"/proxy/metrics"}, kAny, kPublic, {.metrics_port = true, .without_cluster = true}},
       [this](auto& stream, Route*) {
         return web::answer_now(
             stream, {.content_type = metrics::kTextContentType,
                      .body = process_.registry.serialize() + heaviest_metrics(all_routes_)});
       }},
      {{{"/usage/top", "/usage/du"}, kGet, kAsCaller, {.no_cors = true}},
       [](auto& stream, Route* route) { return usage::start_page(stream, route->local()); }},
      {{{"/cluster/services"}, kGet, kAsCaller, {.no_cors = true}},
       for_host(start_cluster_services)},
      {{{"/cluster/hosts"}, kGet, kAsCaller, {.no_cors = true}}, for_host(start_cluster_hosts)},
      {{{"/services"}, kGetOr404, kAsCaller}, for_host(start_service_list)},
      {{{"/local/services", "/local/services/*", "/local/host/drain"},
        kAny,
        kLocalAsCaller,
        {.json_errors = true}},
       for_host(start_local_services)},
      // The location is relative, because a reverse proxy may have added a path.
      {{{"/"}, kGetOr404, kPublic},
       [](auto& stream, Route*) {
         return web::answer_now(stream, web::redirect(stream.request(), "ui"));
       }},
      // Scripts of other origins may not read the page.
      {{ui::page_paths(), kGetOr404, kPublic},
       [](auto& stream, Route*) {
         return web::answer_now(stream, ui::page(ui::Role::kProxy), web::Cors::none());
       }},
      {{{ui::kMembersPath}, kGetOr404, kAsCaller},
       [this](auto& stream, Route* route) {
         return admin::start_member_statuses(stream, route->admin_context(),
                                             access_.at(route).with_passwords);
       }},
      {{{"/debug", "/debug/*"},
        kAny,
        kLocalAsCaller,
        {.metrics_port = true, .without_cluster = true, .audit_reads = true}},
       [this](auto& stream, Route* route) { return start_debug(stream, route); }},
  };
}

template <typename Start>
std::unique_ptr<http::StreamHandler> Router::as_caller(http::ServerStream& stream,
                                                       const Route* route, const Start& start) {
  if (route == nullptr || !stream.peer().certificate_verified) return start(stream);
  const identity::Voucher* const voucher = route->voucher();
  if (voucher == nullptr) return start(stream);
  if (gateway::may_forge_certificate_user(stream, process_.browsers)) {
    return web::answer_now(stream, gateway::forged_certificate_answer(), web::Cors::none());
  }
  return identity::start_as_certificate_user(stream, *voucher, start);
}

std::unique_ptr<http::StreamHandler> Router::start(http::ServerStream& stream,
                                                   const Entrance& entrance) {
  if (!process_.audit) return start_unaudited(stream, entrance);
  Route* const route = route_for(stream.request(), entrance);
  return usage::start_audited(
      stream, *process_.audit, table_.find(web::path_of(stream.request())),
      route ? &route->recorder() : nullptr, route ? &route->tokens() : nullptr,
      [&](http::ServerStream& request) { return start_unaudited(request, entrance); });
}

std::unique_ptr<http::StreamHandler> Router::start_unaudited(http::ServerStream& stream,
                                                             const Entrance& entrance) {
  const http::RequestHead& head = stream.request();
  if (head.method == "POST" && rpc::Server::is_grpc(head)) return dispatch(stream, entrance);
  return web::start_with_cache_headers(stream, [&](http::ServerStream& response) {
    if (rpc::Server::is_grpc(response.request())) return dispatch(response, entrance);
    return compressor_.start(
        response, loop_, [&](http::ServerStream& request) { return dispatch(request, entrance); });
  });
}

std::unique_ptr<http::StreamHandler> Router::dispatch(http::ServerStream& stream,
                                                      const Entrance& entrance) {
  const http::RequestHead& head = stream.request();
  const bool grpc = !entrance.admin && rpc::Server::is_grpc(head);
  const Table::Row* const row = grpc ? nullptr : table_.find(web::path_of(head));
  const bool served = row != nullptr && (!entrance.admin || row->options.metrics_port);
  // Who watches over the proxy is not refused: the plain paths are not counted.
  if (process_.client_limits && (grpc || (served && row->options.rate_limited)) &&
      !process_.client_limits->admit_request(stream.peer(), web::path_of(head), loop_.now_us())) {
    return refuse_in_excess(stream);
  }
  // Browsers do not speak HTTP/2 without TLS, but a page can make a gRPC call over HTTP/1.1.
  if (!entrance.admin && (!grpc || stream.http_major() == 1)) {
    if (const auto refusal = process_.browsers.refuse_host(stream)) {
      return web::answer_now(stream, *refusal, web::Cors::none());
    }
  }
  Route* const route = route_for(head, entrance);
  if (grpc) {
    if (route == nullptr) return refuse_host(stream, grpc);
    return as_caller(stream, route, [&](auto& request) { return route->start_call(request); });
  }
  if (const auto refusal = process_.browsers.refuse_origin(head)) {
    return web::answer_now(stream, *refusal, web::Cors::none());
  }
  if (head.method == "OPTIONS") return web::answer_now(stream, {.content_type = ""});
  if (const auto clean = web::redirect_to_clean_path(head)) return web::answer_now(stream, *clean);
  const auto serve = [&](http::ServerStream& request) {
    if (served && (route != nullptr || row->options.without_cluster)) {
      if (auto handler = row->start(request, web::Cors::any(), route)) return handler;
    }
    if (route == nullptr) return refuse_host(request, grpc);
    return web::answer_now(request, web::text_error(404, "404 page not found"));
  };
  if (row == nullptr || row->permission == etcd::HttpPermission::kPublic) return serve(stream);
  if (auto refusal = row->refuse(stream)) return refusal;
  if (entrance.trusted && route != nullptr) {
    if (auto handler = start_trusted(stream, *route, host_)) return handler;
  }
  if (route == nullptr || !row->options.rate_limited) return as_caller(stream, route, serve);
  return QueuedRequest::start(stream, route->members(),
                              [&](auto& request) { return as_caller(request, route, serve); });
}

std::unique_ptr<http::StreamHandler> Router::start_debug(http::ServerStream& stream,
                                                         const Route* route) {
  std::vector<etcd::DebugCluster> clusters;
  clusters.reserve(routes_.size());
  for (const auto& each : routes_) {
    RouteAccess& access = access_.at(each.get());
    clusters.push_back(
        {&access.with_passwords, each.get() == route, [&access](std::string_view source) {
           return source.substr(std::min(source.find(','), source.size())) == access.debug_source;
         }});
  }
  return etcd::start_debug_page(stream, loop_, process_.pages, std::move(clusters));
}

Route* Router::route_for(const http::RequestHead& head, const Entrance& entrance) const {
  if (entrance.route) return routes_[*entrance.route].get();
  if (by_host_.empty()) return others_;
  const auto found = by_host_.find(canonical_host(web::host_of(head)));
  return found == by_host_.end() ? others_ : found->second;
}

std::unique_ptr<http::StreamHandler> Router::refuse_in_excess(http::ServerStream& stream) const {
  const Status status = resource_exhausted("gatehouse-proxy: too many requests of this client");
  web::Answer answer;
  answer.status = transcode::http_status(status.code());
  answer.headers.add("retry-after", "1");
  return refuse(stream, status, std::move(answer));
}

// Unimplemented is what gRPC's clients make of a path that leads nowhere; they do not try again.
std::unique_ptr<http::StreamHandler> Router::refuse_host(http::ServerStream& stream, bool grpc) {
  const http::RequestHead& head = stream.request();
  if (grpc && own_.find(head.path).ok()) return own_.start(stream, loop_);
  unrouted_.add();
  web::Answer answer;
  answer.status = 421;
  return refuse(stream,
                Status(StatusCode::kUnimplemented, "gatehouse-proxy: no route for the host \"" +
                                                       std::string(web::host_of(head)) + '"'),
                std::move(answer));
}

}  // namespace gatehouse::proxy
