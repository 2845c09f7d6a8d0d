// WebSocket on the gateway's paths: a request of its own within the connection.
#include <string>
#include <utility>

#include "common/base/buffers.h"
#include "common/base/client_memory.h"
#include "common/env/lifetime.h"
#include "common/web/answer.h"
#include "common/websocket/frames.h"
#include "common/websocket/handshake.h"
#include "etcd/gateway/browser.h"
#include "etcd/gateway/exchange.h"
#include "etcd/transcode/route_table.h"

namespace gatehouse::gateway {

namespace {

using websocket::CloseCode;
using websocket::FrameReader;
using websocket::Opcode;

constexpr std::string_view kBearerProtocol = "Bearer";
// An unfinished line of this size is sent as a fragment, so that back-pressure reaches its writer.
constexpr size_t kFragmentBytes = size_t{1} << 20;

class WebSocket final : public http::StreamHandler, private http::ServerStream {
 public:
  using Start = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

  WebSocket(http::ServerStream& stream, env::Executor& executor, const Limits& limits,
            const Start& start)
      : stream_(stream),
        executor_(executor),
        request_(post_for(stream.request())),
        reader_(limits.max_body_bytes) {
    const auto route = transcode::RouteTable::instance().find(request_.method, request_.path);
    one_message_ = !route.ok() || (*route)->streaming != transcode::Streaming::kBidirectional;
    handler_ = start(*this);
  }

  // ---- from the client

  void on_body(std::string_view bytes) override {
    held_ += bytes.size();
    while (!ended_) {
      const FrameReader::Event event = reader_.next(bytes);
      if (event == FrameReader::Event::kNone) break;
      on_event(event);
    }
    incomplete_.set(reader_.kept_bytes());
    give_back();
  }
  size_t incomplete_request_bytes() const override {
    return incomplete_.bytes() + handler_->incomplete_request_bytes();
  }

  // The client's direction has no end but that of the connection, which is on_abort.
  void on_end(const http::Headers&) override {}

  void on_writable() override {
    if (!ended_) handler_->on_writable();
  }

  void on_abort(const http::Abort& abort) override {
    if (!std::exchange(ended_, true)) handler_->on_abort(abort);
  }

 private:
  void on_event(FrameReader::Event event) {
    switch (event) {
      case FrameReader::Event::kNone:
      case FrameReader::Event::kPong:
        return;
      case FrameReader::Event::kMessage:
        return pass_on(reader_.payload());
      case FrameReader::Event::kPing:
        return say(Opcode::kPong, reader_.payload());
      case FrameReader::Event::kClose:
        say(Opcode::kClose, reader_.payload().substr(0, sizeof(uint16_t)));
        return leave("the client closed the WebSocket");
      case FrameReader::Event::kBroken:
        websocket::append_close(frame_, reader_.error_code(), reader_.error());
        send_frame();
        return leave(reader_.error());
    }
  }

  void pass_on(std::string_view message) {
    if (request_ended_) return;
    untaken_ += message.size() + 1;
    std::string line(message);
    line += '\n';
    handler_->on_body(line);
    if (one_message_) end_request();
  }

  void end_request() {
    if (ended_ || std::exchange(request_ended_, true)) return;
    untaken_ = 0;
    handler_->on_end({});
  }

  void leave(const char* why) {
    ended_ = true;
    stream_.send_end();
    http::Abort abort;
    abort.status = unavailable(why);
    handler_->on_abort(abort);
  }

  void say(Opcode opcode, std::string_view payload) {
    websocket::append_frame(frame_, opcode, payload);
    send_frame();
  }

  void send_frame() {
    stream_.send_body(frame_);
    recycle_buffer(frame_);
  }

  // What has been read goes back to the client's window once the request has taken its part.
  void give_back() {
    if (untaken_ == 0 && !ended_ && held_ > 0) stream_.consumed(std::exchange(held_, 0));
  }

  // ---- http::ServerStream, for the request within

  const http::RequestHead& request() const override { return request_; }
  const env::PeerInfo& peer() const override { return stream_.peer(); }
  int http_major() const override { return 1; }

  void send_head(int status, const http::Headers&) override {
    if (status == 200 || request_ended_) return;
    // An early refusal waits for the rest of the request; of this one nothing else is read.
    executor_.post(lifetime_.guard([this] { end_request(); }));
  }

  void send_body(std::string_view bytes) override {
    if (ended_) return;
    for (size_t end; (end = bytes.find('\n')) != std::string_view::npos;
         bytes.remove_prefix(end + 1)) {
      if (line_.empty()) {
        say_line(bytes.substr(0, end));
      } else {
        line_.append(bytes.substr(0, end));
        say_line(line_);
        recycle_buffer(line_);
      }
    }
    line_.append(bytes);
    if (line_.size() < kFragmentBytes) return;
    websocket::append_fragment(frame_, std::exchange(next_opcode_, Opcode::kContinuation), line_);
    line_.clear();
    send_frame();
  }

  void say_line(std::string_view line) {
    if (line.empty() && next_opcode_ == Opcode::kText) return;
    say(std::exchange(next_opcode_, Opcode::kText), line);
  }

  void send_end(const http::Headers&) override {
    if (ended_) return;
    say_line(line_);
    ended_ = true;
    websocket::append_close(frame_, CloseCode::kNormal);
    send_frame();
    stream_.send_end();
  }

  size_t unsent() const override { return stream_.unsent(); }

  void consumed(size_t bytes) override {
    untaken_ -= std::min(bytes, untaken_);
    if (untaken_ == 0) give_back();
  }

  void abort(http::ErrorCode code) override {
    ended_ = true;
    stream_.abort(code);
  }

  http::ServerStream& stream_;
  env::Executor& executor_;
  const http::RequestHead request_;
  env::Lifetime lifetime_;
  bool one_message_ = false;
  Opcode next_opcode_ = Opcode::kText;
  FrameReader reader_;
  std::unique_ptr<http::StreamHandler> handler_;
  std::string frame_;  // on its way out
  std::string line_;   // of the answer, without its end
  client_memory::Hold incomplete_;
  size_t held_ = 0;    // bytes of the connection that have not been given back
  size_t untaken_ = 0;  // bytes of messages that the request has not taken
  bool request_ended_ = false;
  bool ended_ = false;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_websocket(
    http::ServerStream& stream, env::Executor& executor, const Limits& limits,
    const std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>& start) {
  Result<http::Headers> accepted = websocket::accept(stream.request());
  if (!accepted.ok()) {
    const bool version = accepted.status().code() == StatusCode::kFailedPrecondition;
    web::Answer answer = web::text_error(version ? 426 : 400, accepted.status().message());
    if (version) answer.headers.add("sec-websocket-version", websocket::kVersion);
    return web::answer_now(stream, answer);
  }
  const auto offered = stream.request().headers.get("sec-websocket-protocol");
  if (offered && offered->starts_with(kBearerProtocol)) {
    accepted->add("sec-websocket-protocol", kBearerProtocol);
  }
  stream.send_head(101, *accepted);
  return std::make_unique<WebSocket>(stream, executor, limits, start);
}

}  // namespace gatehouse::gateway
