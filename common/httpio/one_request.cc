#include "common/httpio/one_request.h"

#include <utility>

#include "common/http/exchange.h"
#include "common/httpio/client_connection.h"
#include "common/net/address.h"

namespace gatehouse::httpio {

namespace {
ClientConnectionOptions http1_options() {
  ClientConnectionOptions options;
  options.protocol = ClientConnectionOptions::Protocol::kHttp1;
  return options;
}

// What goes into Host: an endpoint may be a URL, and a Unix socket has no host at all.
std::string authority_of(const std::string& address) {
  const Result<net::Address> parsed = net::parse_address(address);
  const bool tcp = parsed.ok() && parsed->kind == net::Address::Kind::kTcp;
  return tcp ? parsed->to_string() : "localhost";
}
}  // namespace

// Listens to its connection, so it lives exactly as long: to the end of the turn in which nobody
// wants it any more.
class OneRequest::Exchange final : public ClientConnection::Listener,
                                   public http::ClientStreamHandler {
 public:
  Exchange(env::Executor& executor, net::Dialer& dialer, const std::string& address,
           Content content, uint64_t timeout_ms, Done done)
      : content_(std::move(content)),
        done_(std::move(done)),
        deadline_(executor, [this] { fail("no answer in time"); }),
        progress_timer_(executor, [this] { check_progress(); }),
        connection_(executor, dialer, address, http1_options(), *this) {
    start_timers(timeout_ms);
  }

  void give_up() {
    done_ = nullptr;
    deadline_.cancel();
    progress_timer_.cancel();
    if (stream_ != nullptr) std::exchange(stream_, nullptr)->cancel();
  }

  bool reusable() const { return !done_ && connection_.can_open(); }

  void reuse(Content content, uint64_t timeout_ms, Done done) {
    CHECK(reusable());
    content_ = std::move(content);
    done_ = std::move(done);
    response_ = {};
    start_timers(timeout_ms);
    send();
  }

 private:
  static constexpr uint64_t kProgressCheckMs = 250;

  void start_timers(uint64_t timeout_ms) {
    timeout_ms_ = timeout_ms;
    deadline_.arm(timeout_ms);
    progress_ = {};
    if (content_.timeout_on_silence) progress_timer_.arm(kProgressCheckMs);
  }

  // Polled, because no callback reports that the peer has acknowledged output.
  void check_progress() {
    progress_timer_.arm(kProgressCheckMs);
    if (stream_ == nullptr) return;
    const std::pair now(stream_->unsent(), response_.body.size());
    if (std::exchange(progress_, now) != now || connection_.uploading()) deadline_.arm(timeout_ms_);
  }

  void send() {
    const Content content = std::move(content_);
    http::RequestHead head;
    head.method = content.method;
    head.path = content.path;
    head.scheme = connection_.peer().tls ? "https" : "http";
    head.authority = authority_of(connection_.address());
    if (const auto host = content.headers.get("host")) head.authority = *host;
    head.headers = content.headers;
    if (!content.body.empty()) {
      head.headers.add("content-length", std::to_string(content.body.size()));
    }
    stream_ = connection_.open(head, /*end=*/content.body.empty(), *this);
    if (stream_ == nullptr || content.body.empty()) return;
    stream_->send_body(content.body);
    stream_->send_end();
  }

  void on_connection_state(ClientConnection& connection, ClientConnection::State state) override {
    if (!done_) return;
    if (state == ClientConnection::State::kReady) {
      send();
    } else if (state == ClientConnection::State::kClosed) {
      if (connection.why_closed().ok()) return fail("connection closed");
      finish(connection.why_closed());
    }
  }
  void on_can_open(ClientConnection&) override {}

  void on_head(int status, const http::Headers& headers) override {
    response_.status = status;
    response_.content_type = headers.get("content-type").value_or("");
    response_.headers = headers;
  }
  void on_body(std::string_view bytes) override {
    if (response_.body.size() + bytes.size() > kMaxBodyBytes) {
      return fail("answer larger than " + std::to_string(kMaxBodyBytes) + " bytes");
    }
    response_.body.append(bytes);
    stream_->consumed(bytes.size());
  }
  void on_end(const http::Headers&) override {
    stream_ = nullptr;
    finish(std::move(response_));
  }
  void on_abort(const http::Abort& abort) override {
    stream_ = nullptr;
    fail(abort.status.message());
  }

  void fail(std::string_view why) {
    finish(unavailable(connection_.address() + ": " + std::string(why)));
  }

  void finish(Result<Response> result) {
    if (!done_) return;
    Done done = std::move(done_);
    give_up();
    done(std::move(result));
  }

  Content content_;  // until it is sent
  Done done_;
  Response response_;
  uint64_t timeout_ms_ = 0;
  std::pair<size_t, size_t> progress_;  // bytes unsent and received at the last check
  env::Timer deadline_;
  env::Timer progress_timer_;
  http::ClientStream* stream_ = nullptr;
  ClientConnection connection_;
};

OneRequest::OneRequest(env::Executor& executor, net::Dialer& dialer, const std::string& address,
                       Content content, uint64_t timeout_ms, Done done)
    : executor_(executor),
      exchange_(std::make_unique<Exchange>(executor, dialer, address, std::move(content), timeout_ms,
                                           std::move(done))) {}

OneRequest::~OneRequest() {
  exchange_->give_up();
  executor_.destroy_later(std::move(exchange_));
}

bool OneRequest::reusable() const { return exchange_->reusable(); }

void OneRequest::reuse(Content content, uint64_t timeout_ms, Done done) {
  exchange_->reuse(std::move(content), timeout_ms, std::move(done));
}

}  // namespace gatehouse::httpio
