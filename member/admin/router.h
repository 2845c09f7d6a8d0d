// Router: which part of a member answers a request: its gRPC services, the REST gateway or the
// plain paths; and who may ask at all.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "common/debug/pages.h"
#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/rpc/server.h"
#include "common/web/answer.h"
#include "common/web/browsers.h"
#include "common/web/compression.h"
#include "etcd/access/http_routes.h"
#include "etcd/access/password_target.h"
#include "etcd/gateway/gateway.h"
#include "etcd/v2keys/service.h"
#include "member/admin/health.h"
#include "member/admin/state.h"

namespace gatehouse::admin {

// Which of a member's listeners a request came to.
enum class Surface : uint8_t {
  kAll,       // --listen-client-urls
  kGrpcOnly,  // --listen-client-urls, where --listen-client-http-urls is set
  kHttpOnly,  // --listen-client-http-urls
  kMetrics,   // --listen-metrics-urls: metrics and health, for whoever comes
};

struct Access : web::BrowserRules {
  // --client-cert-auth
  bool client_cert_auth = false;
};

class Router {
 public:
  // For one loop. All that is referred to must outlive it. `gateway` is null with
  // --enable-grpc-gateway=false, `v2` without --enable-v2.
  Router(const rpc::Server& grpc, etcd::PasswordTarget& local, env::BackgroundPool& background,
         gateway::Gateway* gateway, v2keys::Service* v2, const metrics::Registry& registry,
         const Metrics& metrics, log::Logger logger, debug::Pages& pages, State& state,
         env::Executor& executor, const Access& access, const web::Cors& cors)
      : grpc_(grpc),
        local_(local),
        background_(background),
        gateway_(gateway),
        v2_(v2),
        registry_(registry),
        metrics_(metrics),
        logger_(std::move(logger)),
        pages_(pages),
        state_(state),
        executor_(executor),
        access_(access),
        cors_(cors) {}

  using Table = etcd::HttpRoutes<const web::Cors&>;
  const Table& table() const { return table_; }

  // Never null.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, Surface surface);

 private:
  Table make_table();
  std::unique_ptr<http::StreamHandler> dispatch(http::ServerStream& stream, Surface surface);
  std::unique_ptr<http::StreamHandler> start_debug(http::ServerStream& stream);
  bool name_would_be_lost(const http::ServerStream& stream) const;

  const rpc::Server& grpc_;
  etcd::PasswordTarget& local_;  // calls to grpc_
  env::BackgroundPool& background_;
  gateway::Gateway* const gateway_;
  v2keys::Service* const v2_;
  const metrics::Registry& registry_;
  const Metrics& metrics_;
  const log::Logger logger_;
  debug::Pages& pages_;
  State& state_;
  env::Executor& executor_;
  const Access& access_;
  const web::Cors& cors_;  // of access.origins; the gateway has the same
  const Table table_ = make_table();
  web::Compressor compressor_;
};

}  // namespace gatehouse::admin
