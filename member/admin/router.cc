#include "member/admin/router.h"

#include <string>
#include <string_view>

#include "common/web/caching.h"
#include "etcd/access/debug_access.h"
#include "etcd/gateway/forgery.h"
#include "etcd/gateway/openapi.h"
#include "etcd/services/handler.h"
#include "etcd/ui/members.h"
#include "etcd/ui/page.h"
#include "etcd/usage/pages.h"
#include "member/admin/members_page.h"
#include "member/admin/paths.h"

namespace gatehouse::admin {

Router::Table Router::make_table() {
  using enum etcd::HttpMethods;
  using enum etcd::HttpPermission;
  const bool no_rest = gateway_ == nullptr;
  const auto answer = [this](auto make) {
    return [this, make](auto& stream, auto& cors) {
      return web::answer_now(stream, make(state_), cors);
    };
  };
  const auto check = [this](auto run) {
    return [this, run](auto& stream, auto& cors) {
      return run({stream, state_, metrics_, cors, logger_});
    };
  };
  return {
      {{{"/v3/*", "/v3beta/*", "/v3alpha/*"},
        kAny,
        kAsCaller,
        {.disabled = no_rest, .gateway = true}},
       [this](auto& stream, auto&) { return gateway_->start(stream); }},
      {{{"/v3", "/v3beta", "/v3alpha"}, kAny, kAsCaller, {.disabled = no_rest}},
       etcd::redirect_to_subtree},
      {{{"/v2", "/v2/*"}, kAny, kAsCaller, {.disabled = v2_ == nullptr}},
       [this](auto& stream, auto&) { return v2_->start(stream); }},
      {{{gateway::kOpenApiPath}, kGetOrHead, kPublic, {.disabled = no_rest}},
       gateway::start_openapi},
      {{{"/health"}, kGet, kPublic, {.metrics_port = true}}, check(start_health)},
      {{{"/livez", "/livez/serializable_read", "/readyz", "/readyz/data_corruption",
         "/readyz/serializable_read", "/readyz/linearizable_read", "/readyz/non_learner"},
        kGet,
        kPublic,
        {.metrics_port = true}},
       check(start_checks)},
      {{{"/metrics"}, kAny, kPublic, {.metrics_port = true}},
       answer([this](const State&) { return metrics_answer(registry_, metrics_); })},
      {{{"/version"}, kGet, kPublic}, answer(version_answer)},
      {{{"/usage/top", "/usage/du"}, kGet, kAsCaller, {.no_cors = true}},
       [this](auto& stream, auto&) { return usage::start_page(stream, local_); }},
      {{{"/cluster/services"}, kGet, kAsCaller, {.disabled = no_rest, .no_cors = true}},
       [this](auto& stream, auto&) {
         return etcd::start_cluster_services(stream, {local_, background_});
       }},
      {{{"/cluster/hosts"}, kGet, kAsCaller, {.disabled = no_rest, .no_cors = true}},
       [this](auto& stream, auto&) {
         return etcd::start_cluster_hosts(stream, {local_, background_});
       }},
      // Scripts of other origins may not read the page, whatever --cors allows.
      {{ui::page_paths(), kGet, kPublic},
       [](auto& stream, auto&) {
         return web::answer_now(stream, ui::page(ui::Role::kMember), web::Cors::none());
       }},
      {{{ui::kMembersPath}, kGet, kAsCaller},
       [this](auto& stream, auto&) { return start_member_statuses(stream, state_); }},
      {{{"/debug/vars"}, kGet, kPublic}, answer(debug_variables_answer)},
      {{{"/debug", "/debug/*"}, kAny, kLocalAsCaller, {.audit_reads = true}},
       [this](auto& stream, auto&) { return start_debug(stream); }},
  };
}

std::unique_ptr<http::StreamHandler> Router::start(http::ServerStream& stream, Surface surface) {
  const http::RequestHead& head = stream.request();
  if (head.method == "POST" && rpc::Server::is_grpc(head)) return dispatch(stream, surface);
  return web::start_with_cache_headers(stream, [&](http::ServerStream& response) {
    if (rpc::Server::is_grpc(response.request())) return dispatch(response, surface);
    return compressor_.start(response, executor_, [&](http::ServerStream& request) {
      return dispatch(request, surface);
    });
  });
}

std::unique_ptr<http::StreamHandler> Router::dispatch(http::ServerStream& stream, Surface surface) {
  const http::RequestHead& head = stream.request();
  const auto answer = [&](const web::Answer& with, const web::Cors& cors) {
    return web::answer_now(stream, with, cors);
  };
  // A certificate without a name counts too: its holder may list members and grant leases.
  const bool forged = access_.client_cert_auth && stream.peer().certificate_verified &&
                      state_.auth_enabled() && gateway::may_forge_certificate_user(stream, access_);
  const bool grpc =
      surface == Surface::kGrpcOnly || (surface == Surface::kAll && rpc::Server::is_grpc(head));
  // Browsers do not speak HTTP/2 without TLS, but a page can make a gRPC call over HTTP/1.1.
  if (surface != Surface::kMetrics && (!grpc || stream.http_major() == 1)) {
    if (const auto refusal = access_.refuse_host(stream))
      return answer(*refusal, web::Cors::none());
  }
  if (grpc) {
    if (forged) return answer(gateway::forged_certificate_answer(), web::Cors::none());
    return grpc_.start(stream, executor_);
  }
  const Table::Row* const row = table_.find(web::path_of(head));
  const auto serve = [&](const web::Cors& cors) {
    if (const auto clean = web::redirect_to_clean_path(head)) return answer(*clean, cors);
    if (row != nullptr && (surface != Surface::kMetrics || row->options.metrics_port)) {
      if (auto refusal = row->refuse(stream)) return refusal;
      if (auto handler = row->start(stream, cors, cors)) return handler;
    }
    return answer(web::text_error(404, "404 page not found"), cors);
  };
  if (surface == Surface::kMetrics) return serve(web::Cors::none());

  // The order is etcd's: what is refused up to here names no origins.
  if (row != nullptr && row->options.gateway && name_would_be_lost(stream)) {
    return answer(web::text_error(400,
                                  "CommonName of client sending a request against gateway will be "
                                  "ignored and not used as expected"),
                  web::Cors::none());
  }
  if (const auto refusal = access_.refuse_origin(head)) return answer(*refusal, web::Cors::none());
  if (head.method == "OPTIONS") return answer({.content_type = ""}, cors_);
  // The gateway ignores certificates, and other origins log in through it.
  if (forged && row != nullptr && !row->options.gateway &&
      row->permission != etcd::HttpPermission::kPublic) {
    return answer(gateway::forged_certificate_answer(), web::Cors::none());
  }
  return serve(cors_);
}

std::unique_ptr<http::StreamHandler> Router::start_debug(http::ServerStream& stream) {
  const etcd::DebugCluster cluster{&local_, /*addressed=*/true,
                                   [](std::string_view) { return true; }};
  // Not by a call while authentication is off: a learner would refuse it.
  return state_.auth_enabled() ? etcd::start_debug_page(stream, executor_, pages_, {cluster})
                               : pages_.start(stream, executor_, cluster.sources);
}

// The gateway's calls do not carry the client's certificate. One who has a name there and a cluster
// that asks for names must not take silence for consent.
bool Router::name_would_be_lost(const http::ServerStream& stream) const {
  const env::PeerInfo& peer = stream.peer();
  return access_.client_cert_auth && gateway_ != nullptr && peer.tls && peer.certificate_verified &&
         !peer.certificate_common_name.empty() && state_.auth_enabled();
}

}  // namespace gatehouse::admin
