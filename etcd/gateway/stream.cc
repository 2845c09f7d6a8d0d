#include <string>
#include <utility>

#include "common/base/client_memory.h"
#include "common/rpc/typed.h"
#include "common/web/answer.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/gateway/exchange.h"
#include "etcd/gateway/line_collector.h"
#include "etcd/gateway/result_lines.h"
#include "etcd/transcode/envelope.h"
#include "etcd/transcode/json_splitter.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {

namespace {

using transcode::Streaming;

bool is_watch(const transcode::Route& route) { return route.grpc_path == client::kWatch.path; }

// etcd's gateway answers 200 for a dead lease, which "curl -f" takes for a renewal. Its own clients
// rely on that, so only a URL that is not meant for it gets an error.
bool is_strict_renewal(const Context& context) {
  return context.info.route.response == &etcdserverpb::LeaseKeepAliveResponse::default_instance() &&
         context.query.surplus() == transcode::Surplus::kRefuse;
}

bool reports_dead_lease(std::string_view response) {
  etcdserverpb::LeaseKeepAliveResponse renewal;
  return rpc::parse_message(response, renewal).ok() && renewal.ttl() <= 0;
}

class Stream final : public http::StreamHandler {
 public:
  explicit Stream(Context context)
      : context_(std::move(context)),
        splitter_(context_.limits.max_body_bytes),
        from_member_(*this),
        call_(context_.info.target.start(context_.info.route.grpc_path, context_.options,
                                         from_member_)) {
    context_.info.in_flight.add();
  }
  ~Stream() override { context_.info.in_flight.sub(); }

  void on_body(std::string_view bytes) override {
    if (rest_) return rest_->on_body(bytes);
    if (!call_) {
      context_.stream.consumed(bytes.size());
      return;
    }
    waiting_.append(bytes);
    send_waiting();
  }

  void on_end(const http::Headers& trailers) override {
    if (rest_) return rest_->on_end(trailers);
    body_ended_ = true;
    send_waiting();
  }

  void on_writable() override {
    if (std::exchange(member_waits_, false) && call_) call_->want_message();
  }

  size_t incomplete_request_bytes() const override { return splitter_.kept_bytes(); }
  bool waits_for_others() const override { return context_.info.waits_for_others; }

  void on_abort(const http::Abort&) override { call_.reset(); }

 private:
  struct FromMember final : rpc::ClientHandler {
    explicit FromMember(Stream& owner) : self(owner) {}
    void on_initial_metadata(const rpc::Metadata& initial) override { self.source_.note(initial); }
    void on_message(std::string_view message) override { self.on_part(message, 0); }
    bool accepts_parts() const override { return is_watch(self.context_.info.route); }
    void on_part(std::string_view bytes, size_t remaining) override {
      self.on_part(bytes, remaining);
    }
    void on_can_send() override { self.send_waiting(); }
    void on_finish(const rpc::CallResult& result) override { self.finish(result.status); }
    Stream& self;
  };

  // Requests go to the member as fast as it takes them; what waits is not given back to the
  // client's window.
  void send_waiting() {
    std::string_view rest = waiting_;
    while (call_ && call_->can_send()) {
      std::string json;
      const Result<bool> whole = splitter_.next(rest, json);
      if (!whole.ok()) return fail(whole.status());
      if (!*whole) break;
      // What follows the one request of a server stream is ignored, as in a unary call.
      if (context_.info.route.streaming == Streaming::kServerStream && sent_any_) continue;
      const Result<std::string> request = context_.request_from(json);
      if (!request.ok()) return fail(request.status());
      const Status size = rpc::check_send_size(request->size(), context_.limits.max_send_bytes);
      if (!size.ok()) return fail(size);
      call_->send(*request);
      sent_any_ = true;
    }
    const size_t done = waiting_.size() - rest.size();
    waiting_.erase(0, done);
    memory_.set(waiting_.size() + splitter_.kept_bytes());
    if (done > 0) context_.stream.consumed(done);
    if (body_ended_ && waiting_.empty()) end_request();
  }

  void end_request() {
    if (!call_ || std::exchange(request_ended_, true)) return;
    const Status status = splitter_.finish();
    if (!status.ok()) return fail(status);
    if (!sent_any_) {
      const Result<std::string> request = context_.request_from("");  // it may be all in the URL
      if (!request.ok()) return fail(request.status());
      // For a server stream, an empty body is an empty message.
      if (!request->empty() || is_strict_renewal(context_) ||
          context_.info.route.streaming == Streaming::kServerStream)
        call_->send(*request);
    }
    // A watch outlives its request: "curl -d" ends its body at once and listens.
    if (!is_watch(context_.info.route)) call_->half_close();
  }

  void on_part(std::string_view bytes, size_t remaining) {
    const bool whole = !lines_.within_line() && remaining == 0;
    if (!head_sent_ && is_strict_renewal(context_) && reports_dead_lease(bytes)) {
      return fail(etcd::errors::kLeaseNotFound.status());
    }
    if (!lines_.within_line() && !whole && context_.chunked &&
        ResultLines::fits_in_memory(bytes.size() + remaining)) {
      collector_ = std::make_unique<LineCollector>();
    }
    std::string json;
    if (const Status status = lines_.append(bytes, remaining, json); !status.ok()) {
      return fail(status);
    }
    if (collector_ != nullptr) {
      collector_->append(json);
      if (remaining > 0 && collector_->has_room()) return call_->want_message();
      // Without room the rest is streamed, which clients that read lines still understand.
      json = std::exchange(collector_, nullptr)->take();
    }
    send_text(json, whole ? ResultLines::kMaxUnsentBytes : http::ServerStream::kLowWater);
  }

  void send_text(std::string_view text, size_t max_unsent_bytes) {
    send_head_once();
    context_.stream.send_body(text);
    if (!call_) return;  // who takes the lines has had enough
    if (context_.stream.unsent() <= max_unsent_bytes) {
      call_->want_message();
    } else {
      member_waits_ = true;
    }
  }

  void send_head_once() {
    if (std::exchange(head_sent_, true)) return;
    http::Headers headers;
    context_.cors.add_to(headers, context_.stream.request());
    headers.add("content-type", "application/json");
    add_unbuffered(headers);
    add_metadata(source_, headers);
    context_.stream.send_head(200, headers);
    context_.info.count(200);
  }

  void fail(const Status& status) {
    call_.reset();
    finish(status);
  }

  void finish(const Status& status) {
    call_.reset();
    const bool held_back = std::exchange(collector_, nullptr) != nullptr;
    // Within a line, only a broken transfer can report a failure.
    if (lines_.within_line() && !held_back) {
      return context_.stream.abort(http::ErrorCode::kInternalError);
    }
    std::string line;
    if (!status.ok()) transcode::append_error_line(status, line);
    if (!status.ok() && !head_sent_) {
      const web::Answer answer = error_answer(status, std::move(line));
      if (body_ended_) {
        web::send(context_.stream, answer, context_.cors);
      } else {
        context_.stream.consumed(std::exchange(waiting_, {}).size());
        rest_ = web::answer_now(context_.stream, answer, context_.cors);
      }
      context_.info.count(transcode::http_status(status.code()));
      return;
    }
    send_head_once();
    if (!line.empty()) context_.stream.send_body(line);
    context_.stream.send_end();
  }

  const Context context_;
  transcode::JsonSplitter splitter_;
  etcd::SourceHeaders source_;
  FromMember from_member_;
  std::unique_ptr<rpc::ClientCall> call_;
  std::unique_ptr<http::StreamHandler> rest_;  // after an early error: reads what still comes
  ResultLines lines_{context_};
  std::unique_ptr<LineCollector> collector_;  // while a response in parts is held back
  std::string waiting_;
  client_memory::Hold memory_;  // of requests
  bool body_ended_ = false;
  bool request_ended_ = false;
  bool sent_any_ = false;
  bool head_sent_ = false;
  bool member_waits_ = false;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_stream(Context context) {
  return std::make_unique<Stream>(std::move(context));
}

}  // namespace gatehouse::gateway
