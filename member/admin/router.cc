#include "member/admin/router.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/web/compression.h"
#include "etcd/access/debug_access.h"
#include "etcd/access/http_routes.h"
#include "etcd/gateway/openapi.h"
#include "etcd/services/handler.h"

namespace gatehouse::admin {

std::unique_ptr<http::StreamHandler> Router::start(http::ServerStream& stream, Surface surface) {
  if (rpc::Server::is_grpc(stream.request())) return dispatch(stream, surface);
  return web::start_compressed(
      stream, executor_, [&](http::ServerStream& request) { return dispatch(request, surface); });
}

std::unique_ptr<http::StreamHandler> Router::dispatch(http::ServerStream& stream, Surface surface) {
  const http::RequestHead& head = stream.request();
  const auto answer = [&](const web::Answer& with, const web::Cors& cors) {
    return web::answer_now(stream, with, cors);
  };
  const auto not_found = [] { return web::text_error(404, "404 page not found"); };
  const std::string_view path = web::path_of(head);
  if (surface == Surface::kMetrics) {
    if (const auto clean = web::redirect_to_clean_path(head))
      return answer(*clean, web::Cors::none());
    const etcd::HttpRoute* const route = etcd::find_http_route(etcd::ServedBy::kMember, path);
    if (route == nullptr || route->permission != etcd::HttpPermission::kPublic) {
      return answer(not_found(), web::Cors::none());
    }
    if (auto handler = paths_.start(stream, web::Cors::none(), /*metrics_surface=*/true)) return handler;
    return answer(not_found(), web::Cors::none());
  }
  if (surface == Surface::kGrpcOnly ||
      (surface == Surface::kAll && rpc::Server::is_grpc(head))) {
    return grpc_.start(stream, executor_);
  }

  // The order is etcd's: what is refused up to here names no origins.
  if (const auto refusal = access_.refuse_host(stream)) return answer(*refusal, web::Cors::none());
  if (name_would_be_lost(stream)) {
    return answer(web::text_error(400,
                                  "CommonName of client sending a request against gateway will be "
                                  "ignored and not used as expected"),
                  web::Cors::none());
  }
  if (head.method == "OPTIONS") {
    web::Answer nothing;
    nothing.content_type = "";
    return answer(nothing, cors_);
  }
  if (const auto refusal = access_.refuse_origin(head)) return answer(*refusal, cors_);
  if (const auto clean = web::redirect_to_clean_path(head)) return answer(*clean, cors_);
  const etcd::HttpRoute* const route = etcd::find_http_route(etcd::ServedBy::kMember, path);
  if (route == nullptr) return answer(not_found(), cors_);
  if (const auto refusal = route->refusal(stream)) return answer(*refusal, web::Cors::none());
  if (gateway_ != nullptr) {
    if (path == etcd::kClusterServicesPath) {
      return etcd::start_cluster_services(stream, executor_, local_, tokens_);
    }
    if (gateway::Gateway::is_for(path)) return gateway_->start(stream);
    if (path == gateway::kOpenApiPath) return gateway::start_openapi(stream, cors_);
    if (gateway::Gateway::is_root(path)) {
      return answer(web::redirect(head, std::string(path) + "/"), cors_);
    }
  }
  if (v2_ != nullptr && v2keys::Service::is_for(path)) return v2_->start(stream);
  if (auto handler = usage_pages_ ? usage_pages_(stream) : nullptr) return handler;
  if (auto handler = paths_.start(stream, cors_, /*metrics_surface=*/false)) return handler;
  const etcd::DebugCluster cluster{&local_, /*addressed=*/true,
                                   [](std::string_view) { return true; }, &tokens_};
  // Not by a call while authentication is off: a learner would refuse it.
  if (auto handler = state_.auth_enabled()
                         ? etcd::start_debug_page(stream, executor_, pages_, {cluster})
                         : pages_.start(stream, executor_, cluster.sources)) {
    return handler;
  }
  return answer(not_found(), cors_);
}

// The gateway's calls do not carry the client's certificate. One who has a name there and a cluster
// that asks for names must not take silence for consent.
bool Router::name_would_be_lost(const http::ServerStream& stream) const {
  const env::PeerInfo& peer = stream.peer();
  return access_.client_cert_auth && gateway_ != nullptr && peer.tls && peer.certificate_verified &&
         !peer.certificate_common_name.empty() && state_.auth_enabled() &&
         gateway::Gateway::is_for(web::path_of(stream.request()));
}

}  // namespace gatehouse::admin
