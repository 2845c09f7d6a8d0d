#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "common/base/request_memory.h"
#include "common/base/standing_memory.h"
#include "common/http/fields.h"
#include "common/http/http2.h"
#include "common/http/http2_core.h"
#include "common/http/http2_stream.h"
#include "common/http/idle_time.h"
#include "common/http/request_rules.h"

namespace gatehouse::http {

class Http2ServerSession;

class Http2ServerStream final : public Http2Stream,
                                public ServerStream,
                                private CancelableExchange {
 public:
  explicit Http2ServerStream(Http2ServerSession& session);

  const RequestHead& request() const override { return request_; }
  const env::PeerInfo& peer() const override;
  int http_major() const override { return 2; }

  void send_head(int status, const Headers& headers) override;
  void send_body(std::string_view bytes) override;
  void give_body(std::string&& bytes) override;
  void send_end(const Headers& trailers) override;
  size_t unsent() const override { return overflowed_ ? kUnsentAfterOverflow : waiting(); }
  bool notify_when_sent() override;
  void consumed(size_t bytes) override {
    give_back(bytes);
    unread_.set(std::min(unread_.bytes(), unconsumed_));
  }
  void abort(ErrorCode code) override {
    if (!ended_) reset_silently(code);
  }

  void report_backlog(const Delivery& delivery, std::vector<Backlog>& out);

 protected:
  void on_field(std::string_view name, std::string_view value) override;
  void on_fields_end(bool end_stream) override;
  bool on_body(std::string_view bytes) override;
  void on_body_end() override;
  void on_writable() override;
  void on_closed(const Abort* abort) override;
  bool over() const override { return end_sent_; }
  void submit() override;
  void recycle() override;

 private:
  // The handler still listens to the request.
  bool listening() const { return handler_ != nullptr && !silent_ && !ended_; }
  void answer(int status, std::string_view text);
  // False once the request is none: the stream is reset then.
  bool keeps_rules();
  bool accepts_body() const { return open_for_sending() && !bodyless_ && !overflowed_; }
  void charge_memory();
  void check_response_memory();
  void check_request_memory();
  void cancel_exchange(const Status& why) override;

  Http2ServerSession& session_;
  std::unique_ptr<StreamHandler> handler_;
  RequestRules rules_;
  RequestHead request_;
  Headers trailers_in_;
  bool request_told_ = false;

  Headers head_out_;
  char status_[3] = {};
  bool head_given_ = false;
  bool head_submitted_ = false;
  bool interleaved_ = false;
  bool bodyless_ = false;  // HEAD, 204, 304: what the handler sends as body is dropped
  bool overflowed_ = false;
  IdleTime idle_;
  client_memory::StandingHold memory_;
  client_memory::Hold short_body_;  // what BodyQueue does not count
  client_memory::Hold unread_;      // of the request, once the windows are too wide to bound it
};

class Http2ServerSession final : public Http2SessionOf<Http2Server> {
 public:
  Http2ServerSession(SessionHost& host, RequestHandler& handler, const env::PeerInfo& peer,
                     const Http2ServerOptions& options)
      : Http2SessionOf(host, {.side = Side::kServer,
                              .stream_window_bytes = options.stream_window_bytes,
                              .connection_window_bytes = options.connection_window_bytes,
                              .max_frame_size = options.max_frame_size,
                              .max_header_list_bytes = options.max_header_list_bytes,
                              .max_continuations = options.max_continuations,
                              .max_queued_acks = options.max_queued_acks,
                              .max_concurrent_streams = options.max_concurrent_streams,
                              .floods = options.floods,
                              .min_ping_interval_ms = options.min_ping_interval_ms,
                              .permit_pings_without_stream = options.permit_pings_without_stream}),
        handler_(handler),
        peer_(peer) {}

  RequestHandler& handler() { return handler_; }
  const env::PeerInfo& peer() const { return peer_; }

  void enforce_client_memory() override { enforces_memory_ = true; }
  bool may_have_backlog() const override { return may_have_backlog_; }
  void report_backlogs(const Delivery& delivery, std::vector<Backlog>& out) override {
    const size_t before = out.size();
    for (const auto& stream : streams()) {
      static_cast<Http2ServerStream&>(*stream).report_backlog(delivery, out);
    }
    may_have_backlog_ = out.size() > before;
  }

 private:
  friend class Http2ServerStream;

  std::unique_ptr<Http2Stream> make_stream() override {
    return std::make_unique<Http2ServerStream>(*this);
  }

  RequestHandler& handler_;
  const env::PeerInfo peer_;
  bool enforces_memory_ = false;
  bool may_have_backlog_ = false;
};

Http2ServerStream::Http2ServerStream(Http2ServerSession& session)
    : Http2Stream(session), session_(session) {
  fields_ = &request_.headers;
}

const env::PeerInfo& Http2ServerStream::peer() const { return session_.peer(); }

void Http2ServerStream::send_head(int status, const Headers& headers) {
  if (!open_for_sending()) return;
  CHECK_MSG(!head_given_, "send_head() called twice");
  CHECK_MSG(status >= 200 && status <= 999, "send_head() with a status that is not final");
  head_given_ = true;
  status_[0] = static_cast<char>('0' + status / 100);
  status_[1] = static_cast<char>('0' + status / 10 % 10);
  status_[2] = static_cast<char>('0' + status % 10);
  bodyless_ = status == 204 || status == 304 || request_.method == "HEAD";
  head_out_ = headers;
  core_.enqueue(*this);
}

void Http2ServerStream::send_body(std::string_view bytes) {
  if (!accepts_body()) return;
  CHECK_MSG(head_given_, "send_body() before send_head()");
  append_body(bytes);
  check_response_memory();
}

void Http2ServerStream::give_body(std::string&& bytes) {
  if (!accepts_body()) return;
  CHECK_MSG(head_given_, "give_body() before send_head()");
  adopt_body(std::move(bytes));
  check_response_memory();
}

void Http2ServerStream::send_end(const Headers& trailers) {
  if (!open_for_sending() || overflowed_) return;
  CHECK_MSG(head_given_, "send_end() before send_head()");
  trailers_out_ = trailers;
  end_body();
}

bool Http2ServerStream::notify_when_sent() {
  notify_when_sent_ = true;
  session_.may_have_backlog_ = true;
  return true;
}

// The charge stays while the object waits for another request, so reusing it changes nothing.
void Http2ServerStream::charge_memory() {
  constexpr size_t kStreamBytes = 4096;  // with its buffers
  constexpr size_t kStepBytes = 1024;
  constexpr size_t kCopiesOfFields = 3;  // here, in the call, and in a forwarded call
  if (!session_.enforces_memory_) return;
  memory_.set(kStreamBytes + kCopiesOfFields * (field_bytes_ / kStepBytes * kStepBytes));
}

// The handler is running, so it is canceled only after the next report.
void Http2ServerStream::check_response_memory() {
  constexpr size_t kNegligibleBytes = 1024;
  constexpr size_t kManyStreams = 64;
  if (waiting() <= kNegligibleBytes || !session_.enforces_memory_) return;
  session_.may_have_backlog_ = true;
  // A connection with many requests is refused first, so that other clients find room.
  const bool crowded = session_.active_streams() > kManyStreams;
  if (crowded) short_body_.set(std::min(waiting(), kIdleBufferBytes));
  if (!crowded && waiting() <= client_memory::kSmallBytes) return;
  if (client_memory::has_room(crowded ? client_memory::max_bytes() / 8 : 0)) return;
  short_body_.set(0);
  drop_body();
  overflowed_ = true;
}

void Http2ServerStream::check_request_memory() {
  if (!session_.enforces_memory_ || !listening()) return;
  if (core_.wide_request_windows_) unread_.set(unconsumed_);
  const size_t bytes = handler_->incomplete_request_bytes();
  if (bytes > 0) {
    idle_.reset();
    session_.may_have_backlog_ = true;
  }
  if (bytes + unread_.bytes() > client_memory::kSmallBytes &&
      !client_memory::has_room_for_requests()) {
    cancel_exchange(client_memory::refusal_of_request(bytes));
  }
}

void Http2ServerStream::report_backlog(const Delivery& delivery, std::vector<Backlog>& out) {
  if (handler_ == nullptr) return;
  const size_t bytes = waiting() + (listening() ? handler_->incomplete_request_bytes() : 0);
  if (bytes == 0 && !overflowed_) {
    short_body_.set(0);
    idle_.reset();
    return;
  }
  // A stream whose window is open only waits for its turn on the connection.
  const bool in_line =
      waiting() > 0 && nghttp2_session_get_stream_remote_window_size(core_.session(), id_) > 0;
  if (delivery.advanced_toward(in_line ? core_.data_end_offset_ : data_end_offset_)) idle_.reset();
  out.push_back({this, request_.path, bytes, idle_.report(delivery.elapsed_ms),
                 head_given_ && open_for_sending(), overflowed_});
}

void Http2ServerStream::cancel_exchange(const Status& why) {
  if (handler_ == nullptr) return;
  drop_body();
  short_body_.set(0);
  unread_.set(0);
  overflowed_ = false;
  if (!silent_ && !handler_->end_with_error(why)) {
    if (head_submitted_) {
      reset_silently(ErrorCode::kInternalError);
    } else {
      head_given_ = false;
      answer(429, why.message() + "\n");
    }
    handler_->on_abort({.code = ErrorCode::kInternalError, .status = why});
  }
  handler_.reset();
}

void Http2ServerStream::answer(int status, std::string_view text) {
  send_head(status, {{"content-type", "text/plain; charset=utf-8"},
                     {"content-length", std::to_string(text.size())}});
  send_body(text);
  send_end({});
}

bool Http2ServerStream::keeps_rules() {
  if (rules_.broken() == nullptr) return true;
  fail(ErrorCode::kProtocolError,
       internal_error(std::string("the client broke HTTP/2: ") + rules_.broken()));
  return false;
}

void Http2ServerStream::on_field(std::string_view name, std::string_view value) {
  if (name == ":authority") value = authority_of(value);
  rules_.take_field(name, value);
  if (!name.starts_with(':')) {
    fields_->add(name, value);
  } else if (name == ":path") {
    request_.path = value;
  } else if (name == ":method") {
    request_.method = value;
  } else if (name == ":scheme") {
    request_.scheme = value;
  } else if (name == ":authority") {
    request_.authority = value;
  }
}

void Http2ServerStream::on_fields_end(bool end_stream) {
  if (request_told_) {  // these were the trailers
    if (oversized_) {
      count_reached(Limit::kHeaderBytes);
      fail(ErrorCode::kEnhanceYourCalm, resource_exhausted("request trailers too large"));
    }
    rules_.end_fields(end_stream);
    keeps_rules();
    return;
  }
  request_told_ = true;
  fields_ = &trailers_in_;
  if (oversized_) {
    count_reached(Limit::kHeaderBytes);
    return answer(431, "request headers too large\n");
  }
  rules_.end_fields(end_stream);
  if (!keeps_rules()) return;
  if (request_.method == "CONNECT") return answer(501, "CONNECT is not supported\n");
  if (request_.authority.empty()) {
    if (const auto host = request_.headers.get("host")) request_.authority = *host;
  }
  charge_memory();
  handler_ = session_.handler().on_request(*this);
  CHECK(handler_ != nullptr);
}

bool Http2ServerStream::on_body(std::string_view bytes) {
  rules_.take_body(bytes.size());
  if (!listening() || !keeps_rules()) return false;
  handler_->on_body(bytes);
  check_request_memory();
  return true;
}

void Http2ServerStream::on_body_end() {
  rules_.end_body();
  if (listening() && !reset_wanted_ && keeps_rules()) handler_->on_end(trailers_in_);
}

void Http2ServerStream::on_writable() {
  if (handler_ != nullptr && open_for_sending()) handler_->on_writable();
}

void Http2ServerStream::on_closed(const Abort* abort) {
  unread_.set(0);
  if (!client_memory::fits_below(client_memory::Mark::kSpareStreams)) bulky_ = true;
  if (handler_ == nullptr) return;
  if (abort != nullptr) handler_->on_abort(*abort);
  handler_.reset();
}

void Http2ServerStream::submit() {
  if (!head_given_ || overflowed_) return;
  if (has_large_body() && !std::exchange(interleaved_, true)) {
    // By default nghttp2 completes one response before it starts the next (RFC 9218 section 4.2).
    const nghttp2_extpri incremental{NGHTTP2_EXTPRI_DEFAULT_URGENCY, 1};
    core_.check_submitted(nghttp2_session_change_extpri_stream_priority(
        core_.session(), id_, &incremental, /*ignore_client_signal=*/1));
  }
  if (std::exchange(head_submitted_, true)) return submit_body();

  std::vector<nghttp2_nv>& fields = core_.fields_scratch();
  fields.push_back(borrow_field(":status", {status_, sizeof status_}));
  borrow_fields(head_out_, fields);
  if (!ended_ || !out_.empty()) {
    const ng::DataProvider body = body_provider();
    core_.check_submitted(
        ng::submit_response(core_.session(), id_, fields.data(), fields.size(), &body));
  } else if (trailers_out_.empty()) {
    // Nothing but a head: one HEADERS frame with END_STREAM.
    core_.check_submitted(
        ng::submit_response(core_.session(), id_, fields.data(), fields.size(), nullptr));
  } else {
    core_.check_submitted(nghttp2_submit_headers(core_.session(), NGHTTP2_FLAG_NONE, id_, nullptr,
                                                 fields.data(), fields.size(), nullptr));
    submit_trailers();
  }
}

void Http2ServerStream::recycle() {
  Http2Stream::recycle();
  rules_ = RequestRules();
  request_.method.clear();
  request_.path.clear();
  request_.scheme.clear();
  request_.authority.clear();
  request_.headers.clear();
  trailers_in_.clear();
  head_out_.clear();
  fields_ = &request_.headers;
  request_told_ = false;
  head_given_ = false;
  head_submitted_ = false;
  interleaved_ = false;
  bodyless_ = false;
  short_body_.set(0);
  overflowed_ = false;
  idle_.reset();
}

std::unique_ptr<Http2Server> make_http2_server(SessionHost& host, RequestHandler& handler,
                                               const env::PeerInfo& peer,
                                               const Http2ServerOptions& options) {
  return std::make_unique<Http2ServerSession>(host, handler, peer, options);
}

}  // namespace gatehouse::http
