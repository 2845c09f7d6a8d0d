#include "etcd/gateway/gateway.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>

#include "common/web/answer.h"
#include "common/websocket/handshake.h"
#include "etcd/access/credentials.h"
#include "etcd/access/password_attempt.h"
#include "etcd/client/methods.h"
#include "etcd/gateway/browser.h"
#include "etcd/gateway/exchange.h"
#include "etcd/gateway/key_resource.h"
#include "etcd/gateway/peer.h"
#include "etcd/gateway/watch_get.h"
#include "etcd/transcode/envelope.h"
#include "etcd/transcode/headers.h"

namespace gatehouse::gateway {

namespace {

transcode::Headers fields_of(const http::RequestHead& head) {
  transcode::Headers fields;
  fields.reserve(head.headers.size());
  for (const auto field : head.headers) fields.emplace_back(field.name, field.value);
  return fields;
}

bool waits_for_others(const transcode::Route& route) {
  static constexpr std::string_view kPaths[] = {client::kWatch.path, "/v3lockpb.Lock/Lock",
                                                "/v3electionpb.Election/Campaign",
                                                "/v3electionpb.Election/Observe"};
  return std::find(std::begin(kPaths), std::end(kPaths), route.grpc_path) != std::end(kPaths);
}

// /v3/key is not an RPC. It has a route so that it is dispatched and counted like one.
const transcode::Route& key_route() {
  static const transcode::Route route{std::string(kKeyResourcePath), "",
                                      transcode::Streaming::kUnary, nullptr, nullptr};
  return route;
}

Result<const transcode::Route*> route_of(const http::RequestHead& head) {
  const std::string_view path = web::path_of(head);
  const std::string_view below_version = path.substr(std::min(path.find('/', 1), path.size()));
  if (below_version == kKeyResourcePath) return &key_route();
  if (below_version.starts_with(kKeyResourcePath) &&
      below_version[kKeyResourcePath.size()] == '/') {
    return not_found("Not Found; the key is a parameter, as in /v3/key?key=/motd");
  }
  return transcode::RouteTable::instance().find(head.method, head.path);
}

// Leaves one copy of a password in the metadata, which the PasswordTarget removes.
void set_password(rpc::Metadata& metadata, const etcd::Credentials& credentials) {
  if (credentials.kind != etcd::Credentials::Kind::kPassword) return;
  std::erase_if(metadata, [](const auto& entry) { return entry.first.ends_with("authorization"); });
  metadata.emplace_back("authorization", "Basic " + std::string(credentials.value));
}

}  // namespace

Result<std::string> Context::request_from(std::string_view json) const {
  Result<std::string> request = transcoder.json_to_proto(info.route, json, form, query.surplus());
  if (request.ok()) GATEHOUSE_RETURN_IF_ERROR(query.apply(*request));
  return request;
}

Result<transcode::BytesAs> form_of(std::string_view query) {
  if (!web::query_has(query, "encoding")) return transcode::BytesAs::kBase64;
  const std::string encoding = web::query_values(query, "encoding").front();
  if (encoding == "text") return transcode::BytesAs::kText;
  if (encoding == "base64") return transcode::BytesAs::kBase64;
  return invalid_argument("encoding=" + encoding + ": unknown; there are text and base64");
}

Metrics::Metrics(metrics::Registry& registry, const std::string& prefix, bool the_idle_routes)
    : idle_routes(the_idle_routes),
      requests(registry.counter_family(
          prefix + "_requests_total", "REST requests, by path and HTTP status.", {"path", "code"})),
      duration(registry.histogram_family(
          prefix + "_request_duration_seconds",
          "Time from receiving a REST request's headers to sending the response.", {"path"},
          metrics::exponential_buckets(0.0001, 2, 18))),
      in_flight(registry.up_down_counter(prefix + "_requests_in_flight",
                                         "REST requests and streams in flight.")) {}

RouteInfo::RouteInfo(const transcode::Route& the_route, rpc::CallTarget& the_target,
                     const Metrics& metrics)
    : route(the_route),
      target(the_target),
      waits_for_others(gateway::waits_for_others(the_route)),
      in_flight(metrics.in_flight),
      metrics_(metrics) {
  if (metrics.idle_routes) series();
}

const RouteInfo::Series& RouteInfo::series() const {
  if (!series_)
    series_ = {metrics_.duration.with({route.path}), metrics_.requests.with({route.path, "200"})};
  return *series_;
}

void RouteInfo::count(int status) const {
  if (status == 200) {
    series().good.add();
  } else {
    metrics_.requests.with({route.path, std::to_string(status)}).add();
  }
}

Gateway::Gateway(env::Executor& executor, rpc::CallTarget& target, etcd::TokenCache& tokens,
                 const transcode::Transcoder& transcoder, const Metrics& metrics, Limits limits,
                 const web::Cors& cors)
    : executor_(executor),
      transcoder_(transcoder),
      metrics_(metrics),
      limits_(limits),
      cors_(cors),
      target_(executor, target, tokens) {
  for (const transcode::Route& route : transcode::RouteTable::instance().routes()) {
    routes_.try_emplace(&route, route, target_, metrics_);
  }
  routes_.try_emplace(&key_route(), key_route(), target_, metrics_);
}

template <typename Start>
std::unique_ptr<http::StreamHandler> Gateway::with_context(http::ServerStream& stream,
                                                           const http::RequestHead& head,
                                                           const Start& start) {
  const auto refuse = [&](const Status& status, std::string_view path) {
    web::Answer answer;
    answer.status = transcode::http_status(status.code());
    answer.body = transcode::error_body(status);
    metrics_.requests.with({path, std::to_string(answer.status)}).add();
    return web::answer_now(stream, answer, cors_);
  };

  const auto route = route_of(head);
  // Paths come from clients: only those of the table are labels.
  if (!route.ok()) return refuse(route.status(), "unknown");
  auto headers = transcode::call_headers(fields_of(head), stream.peer().ip());
  if (!headers.ok()) return refuse(headers.status(), (*route)->path);
  const Result<transcode::BytesAs> form = form_of(web::query_of(head));
  if (!form.ok()) return refuse(form.status(), (*route)->path);

  const RouteInfo& info = routes_.at(*route);
  Context context{stream, info, executor_, transcoder_, limits_, cors_, /*options=*/{}, *form};
  context.options.metadata = std::move(headers->metadata);
  std::erase_if(context.options.metadata,
                [](const auto& entry) { return entry.first == etcd::PasswordAttempt::kMark; });
  set_password(context.options.metadata, etcd::credentials_of(head, stream.peer()));
  context.options.max_receive_bytes = limits_.max_receive_bytes;
  context.address_only = std::make_shared<env::PeerInfo>(peer_for(stream.peer()));
  context.options.peer = context.address_only.get();
  if (headers->timeout) {
    // Rounded up: a deadline must not come before its time.
    const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(*headers->timeout);
    context.options.deadline_ms = executor_.now_ms() + static_cast<uint64_t>(timeout.count());
  }
  return start(std::move(context));
}

std::unique_ptr<http::StreamHandler> Gateway::start(http::ServerStream& stream) {
  const auto start = [this](http::ServerStream& request) {
    return start_request(request, /*chunked=*/false);
  };
  if (stream.upgradable() && websocket::asks_for_upgrade(stream.request())) {
    return start_websocket(stream, executor_, limits_, start);
  }
  if (asks_to_watch(stream.request())) {
    return with_context(stream, post_for(stream.request()), [this](Context context) {
      return start_watch_get(std::move(context), target_);
    });
  }
  return start_request(stream, /*chunked=*/stream.http_major() == 1);
}

std::unique_ptr<http::StreamHandler> Gateway::start_request(http::ServerStream& stream,
                                                            bool chunked) {
  const http::RequestHead& head = stream.request();
  return with_context(stream, head, [&](Context context) {
    const transcode::Route& route = context.info.route;
    context.chunked = chunked;
    if (&route == &key_route()) return start_key_resource(std::move(context));
    context.query = QueryFields::parse(route, web::query_of(head), head.headers);
    return route.streaming == transcode::Streaming::kUnary ? start_unary(std::move(context))
                                                           : start_stream(std::move(context));
  });
}

}  // namespace gatehouse::gateway
