#include "member/waiting_ports.h"

#include <utility>

#include "common/codec/json_writer.h"
#include "etcd/transcode/envelope.h"
#include "member/listeners.h"
#include "member/settings.h"

namespace gatehouse::member {
namespace {

// Scripts take an open client port for a started member. An ordinary founding or rejoin is over by
// this time.
constexpr uint64_t kClientPortDelayMs = 3'000;
constexpr uint64_t kJoinBlockedAfterMs = 10'000;

httpio::HttpServerOptions waiting_server_options(const Options& options) {
  httpio::HttpServerOptions server;
  server.listener = client_server_options(options).listener;
  server.connection.refuse_http2 = true;
  return server;
}

}  // namespace

class WaitingPorts::Handler final : public http::RequestHandler {
 public:
  explicit Handler(WaitingPorts& ports) : ports_(ports) {}
  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    return web::answer_now(stream, ports_.answer(web::path_of(stream.request())),
                           web::Cors::none());
  }

 private:
  WaitingPorts& ports_;
};

WaitingPorts::WaitingPorts(loop::EventLoop& loop, const Options& options, Environment& environment,
                           const std::string& reason, log::Logger logger)
    : loop_(loop),
      options_(options),
      reason_(reason),
      logger_(std::move(logger)),
      began_ms_(loop.now_ms()),
      blocked_(registry_.gauge("gatehouse_autopilot_blocked",
                               "1 if a repair needs an operator. The log gives the reason.")),
      server_(
          loop, {&loop}, [this](env::Executor&) { return std::make_unique<Handler>(*this); },
          waiting_server_options(options)),
      client_timer_(loop, [this] {
        const bool split = !options_.listen_client_http_urls.empty();
        listen(split ? options_.listen_client_http_urls : options_.listen_client_urls);
        if (!options_.autopilot) listen(options_.listen_metrics_urls);
      }) {
  environment.add_process_metrics(registry_);
  registry_.gauge("etcd_server_has_leader", "1 if this member knows a leader.").set(0);
  if (options.autopilot) listen(options.listen_metrics_urls);
  client_timer_.arm(kClientPortDelayMs);
}

WaitingPorts::~WaitingPorts() {
  client_timer_.cancel();
  server_.drain(0, [this] { loop_.stop(); });
  loop_.run();
}

void WaitingPorts::listen(const std::vector<Url>& urls) {
  Options::Tls http1 = options_.client_tls;
  if (http1.server) http1.server->alpn = {"http/1.1"};
  auto context = listener_tls(options_, http1, urls, "client");
  Status status = context.status();
  if (status.ok()) status = listen_at(server_, urls, tls_.emplace_back(std::move(*context)).get());
  if (!status.ok()) LOG_WARN(logger_, "cannot serve probes", {"error", status.message()});
}

web::Answer WaitingPorts::answer(std::string_view path) {
  if (path == "/livez" || path == "/livez/serializable_read") return web::text_error(200, "ok");
  if (path == "/metrics") {
    blocked_.set(loop_.now_ms() >= began_ms_ + kJoinBlockedAfterMs);
    return {.content_type = metrics::kTextContentType, .body = registry_.serialize()};
  }
  const std::string reason = "waiting to join the cluster: " + reason_;
  if (path.starts_with("/readyz")) return web::text_error(503, reason);
  if (path != "/health") return {.status = 503, .body = transcode::error_body(unavailable(reason))};
  codec::JsonWriter json;
  json.begin_object().field("health", "false").field("reason", reason);
  return {.status = 503, .body = json.end_object().take()};
}

}  // namespace gatehouse::member
