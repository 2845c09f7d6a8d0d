#include "proxy/router.h"

#include <algorithm>
#include <utility>

#include "common/web/answer.h"
#include "common/web/compression.h"
#include "etcd/access/debug_access.h"
#include "etcd/access/http_routes.h"
#include "etcd/gateway/gateway.h"
#include "etcd/gateway/openapi.h"
#include "etcd/lasting_methods.h"
#include "etcd/transcode/envelope.h"
#include "etcd/ui/members.h"
#include "etcd/ui/page.h"
#include "etcd/usage/http_audit.h"
#include "etcd/v2keys/service.h"
#include "proxy/admin/admin.h"
#include "proxy/options/options.h"

namespace gatehouse::proxy {

namespace {

std::unique_ptr<http::StreamHandler> refuse(http::ServerStream& stream, const Status& status,
                                            web::Answer answer) {
  if (rpc::Server::is_grpc(stream.request())) return rpc::Server::refuse(stream, status);
  answer.body = transcode::error_body(status);
  return web::answer_now(stream, answer);
}

}  // namespace

Router::Router(loop::EventLoop& loop, size_t index, Process& process, const Routes& routes,
               const std::optional<otlp::Options>& tracing)
    : loop_(loop),
      process_(process),
      to_collector_(loop, {}),
      spans_(tracing ? std::make_unique<otlp::Exporter>(loop, entropy_, to_collector_, *tracing,
                                                        process.logger, process.registry)
                     : nullptr),
      unrouted_(
          process.registry.counter("gatehouse_proxy_unrouted_requests_total",
                                   "Requests rejected because no route matches their host.")) {
  for (const auto& shared : routes) {
    RouteOptions options = shared->options;
    options.upstream.tell_health = index == 0;
    options.feeds_mirrors = index == 0;
    options.ends_v2_nodes = index == 0;
    const std::string suffix = shared->name.empty() ? "" : ", " + shared->name;
    options.name = "loop " + std::to_string(index) + suffix;
    if (index != 0) options.registration.reset();
    routes_.push_back(std::make_unique<Route>(loop, *shared, options,
                                              spans_ ? &spans_->tracer() : nullptr, lasting_));
    Route& route = *routes_.back();
    RouteAccess& access = access_.try_emplace(&route, route, suffix).first->second;
    if (shared->voucher) {
      access.certificate_users.emplace(loop, *shared->voucher, access.members, process.logger,
                                       /*polls=*/index == 0);
    }
    for (const std::string& host : options.hosts) by_host_.emplace(host, routes_.back().get());
    if (shared->name.empty()) others_ = routes_.back().get();
  }
  process.health.add_to(own_);
  lasting_.watch_over(own_, etcd::is_lasting_method);
}

void Router::begin_registration(const std::string& inherited) {
  if (others_ != nullptr) others_->begin_registration(inherited);
}

// A package's directory of services is no reason to need a cluster; services in it are.
void Router::declare(const local_services::Declared& declared) {
  if (others_ != nullptr) return others_->declare(declared);
  LOG_ERROR(process_.logger, "services of this host are not registered: that needs --endpoints",
            {"services", declared.services.size()}, {"templates", declared.templates.size()});
}

void Router::withdraw_registration(UniqueFunction<void()> done) {
  if (others_ == nullptr) return loop_.post(std::move(done));
  others_->withdraw_registration(std::move(done));
}

template <typename Start>
std::unique_ptr<http::StreamHandler> Router::as_caller(http::ServerStream& stream,
                                                       const Route* route, const Start& start) {
  if (route == nullptr || !stream.peer().certificate_verified) return start(stream);
  std::optional<identity::CertificateUsers>& users = access_.at(route).certificate_users;
  return users ? users->start(stream, start) : start(stream);
}

std::unique_ptr<http::StreamHandler> Router::start(http::ServerStream& stream,
                                                   const Entrance& entrance) {
  if (!process_.audit) return start_unaudited(stream, entrance);
  Route* const route = route_for(stream.request(), entrance);
  return usage::start_audited(
      stream, *process_.audit, etcd::ServedBy::kProxy, route ? &route->recorder() : nullptr,
      [&](http::ServerStream& request) { return start_unaudited(request, entrance); });
}

std::unique_ptr<http::StreamHandler> Router::start_unaudited(http::ServerStream& stream,
                                                             const Entrance& entrance) {
  if (rpc::Server::is_grpc(stream.request())) return dispatch(stream, entrance);
  return web::start_compressed(
      stream, loop_, [&](http::ServerStream& request) { return dispatch(request, entrance); });
}

std::unique_ptr<http::StreamHandler> Router::dispatch(http::ServerStream& stream,
                                                      const Entrance& entrance) {
  const http::RequestHead& head = stream.request();
  const bool grpc = !entrance.admin && rpc::Server::is_grpc(head);
  const bool rest =
      !entrance.admin && !grpc &&
      (gateway::Gateway::is_for(web::path_of(head)) || v2keys::Service::is_for(web::path_of(head)));
  // Who watches over the proxy is not refused: the plain paths are not counted.
  if (process_.client_limits && (grpc || rest) &&
      !process_.client_limits->admit_request(stream.peer(), loop_.now_us())) {
    return refuse_in_excess(stream);
  }
  if (!grpc && !entrance.admin) {
    if (const auto refusal = process_.browsers.refuse_host(stream)) {
      return web::answer_now(stream, *refusal, web::Cors::none());
    }
  }
  if (!grpc && head.method == "OPTIONS") {
    web::Answer answer;
    answer.content_type = "";
    return web::answer_now(stream, answer);
  }
  if (!grpc) {
    if (const auto refusal = process_.browsers.refuse_origin(head)) {
      return web::answer_now(stream, *refusal, web::Cors::none());
    }
    const std::string_view path = web::path_of(head);
    if (const auto clean = web::redirect_to_clean_path(head))
      return web::answer_now(stream, *clean);
    if (!entrance.admin && gateway::Gateway::is_root(path)) {
      return web::answer_now(stream, web::redirect(head, std::string(path) + '/'));
    }
  }
  Route* const route = route_for(head, entrance);
  if (!grpc) {
    const etcd::HttpRoute* const known =
        etcd::find_http_route(etcd::ServedBy::kProxy, web::path_of(head));
    if (known == nullptr) {
      if (route == nullptr) return refuse_host(stream, grpc);
      return web::answer_now(stream, web::text_error(404, "404 page not found"));
    }
    if (const auto refusal = known->refusal(stream)) {
      return web::answer_now(stream, *refusal, web::Cors::none());
    }
    if (known->permission == etcd::HttpPermission::kPublic) {
      return start_plain(stream, entrance, route);
    }
  }
  return as_caller(stream, route, [&](http::ServerStream& request) {
    if (!grpc && !rest) return start_plain(request, entrance, route);
    if (route == nullptr) return refuse_host(request, grpc);
    return grpc ? route->start_call(request) : route->start_rest(request);
  });
}

std::unique_ptr<http::StreamHandler> Router::start_debug(http::ServerStream& stream,
                                                         const Route* route) {
  std::vector<etcd::DebugCluster> clusters;
  clusters.reserve(routes_.size());
  for (const auto& each : routes_) {
    RouteAccess& access = access_.at(each.get());
    clusters.push_back({&access.members, each.get() == route,
                        [&access](std::string_view source) {
                          return source.substr(std::min(source.find(','), source.size())) ==
                                 access.debug_source;
                        },
                        &each->tokens()});
  }
  return etcd::start_debug_page(stream, loop_, process_.pages, std::move(clusters));
}

std::unique_ptr<http::StreamHandler> Router::start_plain(http::ServerStream& stream,
                                                         const Entrance& entrance, Route* route) {
  const http::RequestHead& head = stream.request();
  if (auto handler = admin::start_own(stream, process_.registry)) return handler;
  if (auto handler = start_debug(stream, route)) return handler;
  if (route == nullptr) return refuse_host(stream, /*grpc=*/false);
  if (!entrance.admin && web::path_of(head) == gateway::kOpenApiPath) {
    return gateway::start_openapi(stream, web::Cors::any());
  }
  // Not on the plain surface, where the page would find no gateway to ask. Scripts of other origins
  // have no business with it.
  if (!entrance.admin && head.method == "GET" && ui::is_page(web::path_of(head))) {
    return web::answer_now(stream, ui::page(ui::Role::kProxy), web::Cors::none());
  }
  if (!entrance.admin && head.method == "GET" && web::path_of(head) == ui::kMembersPath) {
    return route->start_member_statuses(stream);
  }
  if (!entrance.admin) {
    if (auto handler = route->start_services(stream)) return handler;
    if (auto handler = route->start_usage(stream)) return handler;
  }
  if (auto handler = route->start_plain(stream)) return handler;
  return web::answer_now(stream, web::text_error(404, "404 page not found"));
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
