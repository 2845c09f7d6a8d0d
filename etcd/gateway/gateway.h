// Gateway: REST to gRPC. JSON comes in by HTTP, a call is made, its answer goes back as JSON:
// etcd's gateway, with its paths, bodies and status codes. Where the calls go is its owner's
// affair: to the members (proxy), or to the services of the same process (member). Every path can
// be asked by WebSocket, too.
//
// With `?encoding=text` behind a path, which etcd ignores, keys and values are text, not base64, in
// request and answer (transcode/text_bytes.h):
//
//   curl 'localhost:2379/v3/kv/put?encoding=text' -d '{"key":"/motd","value":"Grüß Gott"}'
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/metrics/metrics.h"
#include "common/rpc/client.h"
#include "common/web/answer.h"
#include "etcd/access/password_target.h"
#include "etcd/transcode/route_table.h"
#include "etcd/transcode/transcoder.h"

namespace gatehouse::gateway {

// <prefix>_requests_total, _request_duration_seconds, _requests_in_flight: names and labels are
// API. One for all loops.
class Metrics {
 public:
  // Without `idle_routes`, a route has no series until its first request.
  Metrics(metrics::Registry& registry, const std::string& prefix, bool idle_routes = true);

  const bool idle_routes;
  metrics::Family<metrics::Counter> requests;    // {path, code}: of a route, HTTP status
  metrics::Family<metrics::Histogram> duration;  // {path}, seconds; unary calls
  metrics::UpDownCounter in_flight;
};

// What is known about a route before a request comes.
class RouteInfo {
 public:
  RouteInfo(const transcode::Route& route, rpc::CallTarget& target, const Metrics& metrics);

  const transcode::Route& route;
  rpc::CallTarget& target;
  const bool waits_for_others;  // http::StreamHandler
  const metrics::UpDownCounter in_flight;

  // Errors are looked up as they occur; they cost a lock that good answers do not.
  void count(int status) const;
  const metrics::Histogram& duration() const { return series().duration; }

 private:
  struct Series {
    metrics::Histogram duration;
    metrics::Counter good;
  };
  const Series& series() const;

  const Metrics& metrics_;
  mutable std::optional<Series> series_;
};

struct Limits {
  // Of one gRPC message towards the target and back.
  size_t max_send_bytes = SIZE_MAX;
  size_t max_receive_bytes = SIZE_MAX;
  // Of a request's body; looked at before any of it is decoded. Enough for a message of the largest
  // size in base64.
  size_t max_body_bytes = 3 * 1024 * 1024;
  // Converts large responses to JSON; null: the event loop does. Its work must be finished before
  // the executor and the transcoder are destroyed.
  env::BackgroundPool* background = nullptr;
};

class Gateway {
 public:
  // For one loop, on which the target lives too. All that is referred to must outlive it.
  Gateway(env::Executor& executor, rpc::CallTarget& target, etcd::TokenCache& tokens,
          const transcode::Transcoder& transcoder, const Metrics& metrics, Limits limits,
          const web::Cors& cors = web::Cors::any());

  // For requests below /v3/, /v3beta/ and /v3alpha/.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream);

 private:
  std::unique_ptr<http::StreamHandler> start_request(http::ServerStream& stream, bool chunked);
  // Passes the request's Context to `start`, or refuses it. `head` stands for the stream's own.
  template <typename Start>
  std::unique_ptr<http::StreamHandler> with_context(http::ServerStream& stream,
                                                    const http::RequestHead& head,
                                                    const Start& start);

  env::Executor& executor_;
  const transcode::Transcoder& transcoder_;
  const Metrics& metrics_;
  const Limits limits_;
  const web::Cors& cors_;
  etcd::PasswordTarget target_;
  std::unordered_map<const transcode::Route*, RouteInfo> routes_;
};

}  // namespace gatehouse::gateway
