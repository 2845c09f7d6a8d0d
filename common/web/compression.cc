#include "common/web/compression.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/check.h"
#include "common/base/client_memory.h"
#include "common/base/trim.h"
#include "common/codec/gzip_encoder.h"
#include "common/http/send_buffer.h"
#include "common/web/browsers.h"
#include "common/web/parameters.h"

namespace gatehouse::web {
namespace {

constexpr int64_t kMinCompressedBytes = 1024;
// Incompressible input of this size occupies the loop for about half a millisecond.
constexpr size_t kSliceBytes = size_t{16} * 1024;
// Behind this many responses, sending a body unchanged is faster than waiting to compress it.
constexpr size_t kBusyQueueSize = 8;

using codec::GzipEncoder;
using Flush = GzipEncoder::Flush;

bool accepts_coding(const http::RequestHead& head, std::string_view wanted) {
  bool unlisted = wanted == "identity";
  for (const std::string_view item : header_items(head.headers, "accept-encoding")) {
    const size_t semicolon = std::min(item.find(';'), item.size());
    const std::string_view coding = trim(item.substr(0, semicolon));
    // A weight without such a digit is zero, which means "not acceptable".
    const bool accepted = semicolon == item.size() ||
                          item.find_first_of("123456789", semicolon) != std::string_view::npos;
    if (ascii::equals_ignoring_case(coding, wanted)) return accepted;
    if (coding == "*") unlisted = accepted;
  }
  return unlisted;
}

// These clients offer gzip only when they are told to, and scripts pipe their output to gunzip
// without looking at Content-Encoding.
bool insists_on_gzip(const http::RequestHead& head) {
  const std::string_view agent = head.headers.get("user-agent").value_or("");
  return agent.empty() || agent.starts_with("curl/") || agent.starts_with("Wget/") ||
         agent.starts_with("Python-urllib/") || !accepts_coding(head, "identity");
}

bool should_compress(int status, const http::Headers& headers) {
  if (status != 200 || headers.get("content-encoding") || headers.get("x-accel-buffering")) {
    return false;
  }
  if (!client_memory::has_room(client_memory::max_bytes() / 2)) return false;
  const std::optional<int64_t> length =
      ascii::parse_integer<int64_t>(headers.get("content-length").value_or(""));
  return !length || *length >= kMinCompressedBytes;
}

class CompressedResponse final : public StreamDecorator {
 public:
  CompressedResponse(http::ServerStream& stream, env::Executor& executor,
                     std::shared_ptr<Compressor::Queue> queue, const StartHandler& start)
      : StreamDecorator(stream),
        queue_(std::move(queue)),
        next_slice_(executor, [this] { send_slice(); }) {
    start_handler(start);
  }
  ~CompressedResponse() override {
    destroy_handler();
    leave_queue();
  }

  void on_body(std::string_view bytes) override {
    if (handler_is_done()) return consumed(bytes.size());
    StreamDecorator::on_body(bytes);
  }
  void on_end(const http::Headers& trailers) override {
    if (!handler_is_done()) StreamDecorator::on_end(trailers);
  }
  void on_writable() override {
    if (state_ == State::kUnchanged) return StreamDecorator::on_writable();
    schedule();
  }
  // Compression removes the Content-Length and delays the end.
  bool response_is_finite() const override {
    return had_length_ || state_ == State::kFinishing || StreamDecorator::response_is_finite();
  }
  void on_abort(const http::Abort& why) override {
    close();
    StreamDecorator::on_abort(why);
  }

  void send_head(int status, const http::Headers& headers) override {
    if (handler_is_done()) return;
    const bool busy = queue_->size() >= kBusyQueueSize && !insists_on_gzip(request());
    if (busy || !should_compress(status, headers)) {
      return StreamDecorator::send_head(status, headers);
    }
    http::Headers changed{{"content-encoding", "gzip"}, {"vary", "accept-encoding"}};
    for (const auto field : headers) {
      if (field.name != "content-length") changed.add(field.name, field.value);
    }
    had_length_ = headers.get("content-length").has_value();
    state_ = State::kCompressing;
    StreamDecorator::send_head(status, changed);
  }
  void send_body(std::string_view bytes) override {
    if (state_ == State::kUnchanged) return StreamDecorator::send_body(bytes);
    if (handler_is_done()) return;
    input_.append(bytes);
    memory_.set(std::max(memory_.bytes(), GzipEncoder::kStateBytes + input_.size()));
    if (unsent() > kLowWater) owes_writable_ = true;
    schedule();
  }
  void send_end(const http::Headers& trailers) override {
    if (state_ == State::kUnchanged) return StreamDecorator::send_end(trailers);
    if (handler_is_done()) return;
    state_ = State::kFinishing;
    trailers_ = trailers;
    schedule();
  }
  size_t unsent() const override { return input_.size() + StreamDecorator::unsent(); }
  void abort(http::ErrorCode code) override {
    close();
    StreamDecorator::abort(code);
  }

 private:
  enum class State : uint8_t { kUnchanged, kCompressing, kFinishing, kClosed };

  bool handler_is_done() const { return state_ == State::kFinishing || state_ == State::kClosed; }

  void schedule() {
    if (state_ == State::kClosed || place_) return;
    place_ = queue_->insert(queue_->end(), &next_slice_);
    if (queue_->size() == 1) next_slice_.arm(0);
  }

  void leave_queue() {
    if (!place_) return;
    queue_->erase(*place_);
    place_.reset();
    next_slice_.cancel();
    if (!queue_->empty() && !queue_->front()->armed()) queue_->front()->arm(0);
  }

  void send_slice() {
    leave_queue();
    if (StreamDecorator::unsent() > kLowWater) return;  // on_writable() resumes
    if (!input_.empty() || state_ == State::kFinishing) encode_slice();
    if (!input_.empty()) {
      schedule();
    } else if (state_ == State::kFinishing) {
      close();
      StreamDecorator::send_end(trailers_);
    }
    if (state_ != State::kCompressing) return;
    if (unsent() > kLowWater) {
      owes_writable_ = true;
    } else if (std::exchange(owes_writable_, false)) {
      StreamDecorator::on_writable();
    }
  }

  void encode_slice() {
    const std::string_view slice = input_.front(kSliceBytes);
    // Whenever the handler pauses, the client must be able to decode all that it has sent.
    Flush flush = state_ == State::kFinishing ? Flush::kFinish : Flush::kSync;
    if (slice.size() < input_.size()) flush = Flush::kNone;
    if (!encoder_) encoder_.emplace();
    const std::string output = encoder_->encode(slice, flush);
    input_.drop(slice.size());
    if (!output.empty()) StreamDecorator::send_body(output);
  }

  void close() {
    state_ = State::kClosed;
    leave_queue();
    encoder_.reset();
    input_.reset();
  }

  const std::shared_ptr<Compressor::Queue> queue_;
  std::optional<Compressor::Queue::iterator> place_;
  State state_ = State::kUnchanged;
  bool had_length_ = false;
  bool owes_writable_ = false;
  http::SendBuffer input_;
  http::Headers trailers_;
  std::optional<GzipEncoder> encoder_;
  client_memory::Hold memory_;
  env::Timer next_slice_;
};

}  // namespace

bool accepts_gzip(const http::RequestHead& head) { return accepts_coding(head, "gzip"); }

std::unique_ptr<http::StreamHandler> Compressor::start(http::ServerStream& stream,
                                                       env::Executor& executor,
                                                       const StartHandler& start_handler) const {
  const http::RequestHead& head = stream.request();
  if (head.method == "HEAD" || !accepts_gzip(head) ||
      (!insists_on_gzip(head) && is_from_this_host(stream))) {
    return start_handler(stream);
  }
  return std::make_unique<CompressedResponse>(stream, executor, queue_, start_handler);
}

}  // namespace gatehouse::web
