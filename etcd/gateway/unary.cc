#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/base/buffers.h"
#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "common/web/answer.h"
#include "etcd/client/methods.h"
#include "etcd/gateway/exchange.h"
#include "etcd/transcode/envelope.h"
#include "etcd/transcode/headers.h"
#include "etcd/transcode/json_stream.h"

namespace gatehouse::gateway {

namespace {

// Converting more than this would keep the other clients of the loop waiting.
constexpr size_t kLargeResponseBytes = size_t{4} << 20;

class Unary final : public http::StreamHandler, private rpc::ClientHandler {
 public:
  explicit Unary(Context context)
      : context_(std::move(context)), started_us_(context_.executor.now_us()) {
    context_.info.in_flight.add();
    accept_size(web::declared_body_bytes(context_.stream.request()).value_or(0));
  }
  ~Unary() override { context_.info.in_flight.sub(); }

  void on_body(std::string_view bytes) override {
    if (rest_) return rest_->on_body(bytes);
    context_.stream.consumed(bytes.size());
    if (!accept_size(body_.size() + bytes.size())) return;
    body_.append(bytes);
    if (body_.size() > kIdleBufferBytes) body_memory_.set(body_.capacity());
  }

  void on_end(const http::Headers& trailers) override {
    if (rest_) return rest_->on_end(trailers);
    Result<std::string> request = context_.request_from(body_);
    free_body();
    if (!request.ok()) {
      fail(request.status());
      return;
    }
    const Status size = rpc::check_send_size(request->size(), context_.limits.max_send_bytes);
    if (!size.ok()) {
      fail(size);
      return;
    }
    call_ = context_.info.target.start(context_.info.route.grpc_path, context_.options, *this);
    call_->send(*request);
    call_->half_close();
  }

  void on_writable() override {
    if (streamed_ != nullptr) call_->want_message();
  }

  size_t incomplete_request_bytes() const override { return body_.size(); }
  bool response_is_finite() const override { return true; }
  bool waits_for_others() const override {
    // A client that only half-closes does so right after its request. Later, it has given up.
    constexpr uint64_t kHalfCloseUs = 500'000;
    return context_.info.waits_for_others ||
           (context_.info.route.grpc_path == client::kAuthenticate.path &&
            context_.executor.now_us() - started_us_ > kHalfCloseUs);
  }

  // The client went: so does its call.
  void on_abort(const http::Abort&) override {
    call_.reset();
    conversion_.reset();
    streamed_.reset();
  }

 private:
  // Answers the request if a body of this size is too large.
  bool accept_size(uint64_t bytes) {
    if (bytes <= context_.limits.max_body_bytes) return true;
    const Status status = body_too_large(context_.limits.max_body_bytes);
    rest_ = web::answer_now(context_.stream, error_answer(status, transcode::error_body(status)),
                            context_.cors);
    count(transcode::http_status(status.code()));
    return false;
  }

  const google::protobuf::Descriptor* streamed_type() const {
    return transcode::streamed_response_type(context_.info.route.grpc_path);
  }

  // rpc::ClientHandler
  void on_initial_metadata(const rpc::Metadata& metadata) override { source_.note(metadata); }
  bool accepts_parts() const override { return streamed_type() != nullptr; }

  void on_message(std::string_view message) override {
    if (message.size() > kLargeResponseBytes) {
      // It waits for a thread, and is then decoded and written as JSON.
      if (!client_memory::has_room(4 * message.size())) {
        call_.reset();
        return fail(client_memory::cancellation());
      }
      response_memory_.set(std::min(6 * message.size(), client_memory::max_bytes() / 4 * 3));
    }
    if (++messages_ == 1) response_ = message;
    call_->want_message();
  }

  void on_part(std::string_view bytes, size_t remaining) override {
    if (streamed_ == nullptr) begin_streamed(bytes.size() + remaining);
    thread_local std::string json;
    recycle_buffer(json, rpc::kPartWindowBytes);
    if (!streamed_->feed(bytes, json)) {
      return end_streamed(internal_error("malformed response"));
    }
    context_.stream.send_body(json);
    if (context_.stream.unsent() <= http::ServerStream::kLowWater) call_->want_message();
  }

  void on_finish(const rpc::CallResult& result) override {
    if (streamed_ != nullptr) return end_streamed(result.status);
    if (!result.status.ok()) return fail(result.status);
    if (messages_ != 1) return fail(rpc::wrong_response_count(messages_));
    convert(std::exchange(response_, {}));
  }

  void begin_streamed(size_t size) {
    streamed_ = std::make_unique<transcode::JsonStream>(*streamed_type(), size, context_.form);
    http::Headers headers;
    context_.cors.add_to(headers, context_.stream.request());
    headers.add("content-type", "application/json");
    add_metadata(source_, headers);
    context_.stream.send_head(200, headers);
  }

  // The HTTP status has been sent, so only a broken transfer can report a failure.
  void end_streamed(const Status& status) {
    if (status.ok()) {
      std::string json;
      streamed_->finish(json);
      context_.stream.send_body(json);
      context_.stream.send_end();
    } else {
      context_.stream.abort(http::ErrorCode::kInternalError);
    }
    count(transcode::http_status(status.code()));
    streamed_.reset();
    call_.reset();
  }

  void convert(std::string_view response) {
    if (response.size() > kLargeResponseBytes && context_.limits.background != nullptr) {
      return convert_in_background(response);
    }
    web::Answer answer;
    const Status status = context_.transcoder.proto_to_json(context_.info.route, response,
                                                            answer.body, context_.form);
    send(status, answer);
  }

  struct Conversion {
    std::string response;
    web::Answer answer;
    Status status;
    client_memory::Hold memory;
  };

  void convert_in_background(std::string_view response) {
    conversion_ = std::make_shared<Conversion>();
    conversion_->response = response;
    conversion_->memory = std::move(response_memory_);
    const std::weak_ptr<Conversion> wanted = conversion_;
    context_.limits.background->run(
        context_.executor,
        [wanted, &transcoder = context_.transcoder, &route = context_.info.route,
         form = context_.form] {
          const auto work = wanted.lock();
          if (work == nullptr) return;
          work->status = transcoder.proto_to_json(route, work->response, work->answer.body, form);
          free_buffer(work->response);
        },
        [this, wanted] {
          if (wanted.expired()) return;
          const auto work = std::exchange(conversion_, nullptr);
          work->memory.set(0);
          send(work->status, work->answer);
        });
  }

  void send(const Status& status, web::Answer& answer) {
    if (!status.ok()) {
      fail(status);
      return;
    }
    add_metadata(source_, answer.headers);
    web::send(context_.stream, answer, context_.cors);
    count(answer.status);
  }

  void fail(const Status& status) {
    web::Answer answer = error_answer(status, transcode::error_body(status));
    // Text such as /app/a is valid base64 for another key. The body has to remain etcd's.
    if (status.code() == StatusCode::kPermissionDenied &&
        context_.form == transcode::BytesAs::kBase64 &&
        context_.info.route.path.starts_with("/kv/")) {
      answer.headers.add("x-gatehouse-hint",
                         "keys in the body are base64; for plain text, add ?encoding=text");
    }
    web::send(context_.stream, answer, context_.cors);
    count(answer.status);
  }

  void free_body() {
    free_buffer(body_);
    body_memory_.set(0);
  }

  void count(int status) {
    free_body();
    context_.info.count(status);
    const uint64_t us = context_.executor.now_us() - started_us_;
    context_.info.duration().observe(std::chrono::microseconds(us));
  }

  const Context context_;
  const uint64_t started_us_;
  std::string body_;
  client_memory::Hold body_memory_;
  std::unique_ptr<http::StreamHandler> rest_;  // once the body is too large: reads what still comes
  std::unique_ptr<rpc::ClientCall> call_;
  etcd::SourceHeaders source_;
  size_t messages_ = 0;
  std::string response_;
  client_memory::Hold response_memory_;
  std::unique_ptr<transcode::JsonStream> streamed_;  // converts a large response part by part
  std::shared_ptr<Conversion> conversion_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_unary(Context context) {
  return std::make_unique<Unary>(std::move(context));
}

web::Answer error_answer(const Status& status, std::string body) {
  web::Answer answer;
  answer.status = transcode::http_status(status.code());
  answer.body = std::move(body);
  // No Grpc-Metadata-* here: a call that fails has no initial metadata, and etcd sends none either.
  if (status.code() == StatusCode::kUnauthenticated) {
    answer.headers.add("www-authenticate", status.message());
  }
  return answer;
}

void add_metadata(const etcd::SourceHeaders& source, http::Headers& headers) {
  for (const auto& [name, value] : transcode::response_headers(source.metadata())) {
    headers.add(name, value);
  }
  source.add_to(headers);
}

void add_unbuffered(http::Headers& headers) { headers.add("x-accel-buffering", "no"); }

Status body_too_large(size_t limit) {
  count_reached(Limit::kRequestBytes);
  return resource_exhausted("request body larger than max (" + std::to_string(limit) + " bytes)");
}

}  // namespace gatehouse::gateway
