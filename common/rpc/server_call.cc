#include "common/rpc/server_call.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/limit.h"
#include "common/base/request_memory.h"
#include "common/codec/gzip_encoder.h"
#include "common/rpc/framing.h"
#include "common/rpc/gzip.h"
#include "common/rpc/retry_pushback.h"
#include "common/rpc/wire.h"

namespace gatehouse::rpc {
namespace {

// Below this, gzip's own 18 bytes and the time for it are not worth it.
constexpr size_t kCompressFrom = 128;

// Smaller requests are covered by the cost of their stream.
constexpr size_t kCountedFrom = 2048;

// Header lists are built in one place per thread, so that a response allocates nothing for them.
http::Headers& scratch_headers() {
  thread_local http::Headers headers;
  headers.clear();
  return headers;
}

// What nearly every response begins and ends with.
const http::Headers kPlainHead{{"content-type", "application/grpc"}};
const http::Headers kOkTrailers{{"grpc-status", "0"}};

size_t size_of(const std::vector<std::string>& pieces) {
  size_t size = 0;
  for (const std::string& piece : pieces) size += piece.size();
  return size;
}

}  // namespace

void set_response_head(http::Headers& headers, std::string_view subtype) {
  if (subtype.empty()) {
    headers.add("content-type", "application/grpc");
  } else {
    headers.add("content-type", "application/grpc" + std::string(subtype));
  }
}

// gRPC announces a message's length first, so all compressed parts are kept until the last.
struct ServerStreamCall::Compression {
  explicit Compression(ServerStreamCall& call)
      : next_turn(call.executor_, [&call] {
          call.compression_rests_ = false;
          call.on_writable();
        }) {}

  client_memory::OptionalHold memory;
  codec::GzipEncoder encoder;
  size_t input_bytes = 0;
  std::vector<std::string> output;
  env::Timer next_turn;
};

ServerStreamCall::ServerStreamCall(http::ServerStream& stream, env::Executor& executor,
                                   const Method& method, const CallHead& head,
                                   const ServerLimits& limits, ServerObserver* observer)
    : stream_(stream),
      executor_(executor),
      method_(method),
      observer_(observer),
      reply_gzip_(head.request_gzip && head.accepts_gzip),
      limited_by_memory_(client_memory::max_bytes() < limits.max_receive_bytes),
      subtype_(head.subtype),
      inbound_(std::min(limits.max_receive_bytes, client_memory::max_bytes())) {
  if (head.request_gzip) inbound_.allow_gzip();
  if (head.timeout_ms) deadline_ms_ = executor.now_ms() + *head.timeout_ms;
}

ServerStreamCall::~ServerStreamCall() {
  // An exchange that just vanishes is no case of the contract, but a call that was counted in is
  // counted out.
  observe_finish(StatusCode::kCanceled);
}

Status ServerStreamCall::read_metadata() {
  Result<Metadata> metadata = metadata_from(stream_.request().headers);
  if (!metadata.ok()) return metadata.status();
  metadata_ = *std::move(metadata);
  return Status();
}

const Metadata& ServerStreamCall::metadata() const {
  if (!metadata_) {
    // Only binary values can be malformed, and with those it was read before the call began.
    metadata_ = *metadata_from(stream_.request().headers);
  }
  return *metadata_;
}

void ServerStreamCall::begin(const Server::HandlerFactory& factory, trace::Tracer* tracer) {
  if (tracer != nullptr) {
    metadata();
    span_.begin(tracer, method_, *metadata_, peer());
  }
  if (observer_ != nullptr) {
    observed_ = true;
    started_us_ = executor_.now_us();
    observer_->on_call_started(method_, metadata());
  }
  if (deadline_ms_) {
    deadline_timer_.emplace(executor_, [this] { deadline_passed(); });
    const uint64_t now = executor_.now_ms();
    deadline_timer_->arm(*deadline_ms_ > now ? *deadline_ms_ - now : 0);
  }
  handler_ = factory(*this);
  CHECK(handler_ != nullptr);
}

// ---- what the client sends

void ServerStreamCall::on_body(std::string_view bytes) {
  if (state_ == State::kFinished) {
    stream_.consumed(bytes.size());
    return;
  }
  pump(bytes);
}

void ServerStreamCall::pump(std::string_view bytes) {
  const size_t owed = inbound_.backlog_bytes() + bytes.size();
  size_t credit = 0;
  const Inbound::Outcome outcome = inbound_.feed(bytes, *this, credit);
  if (outcome == Inbound::Outcome::kStopped) credit = owed;
  if (credit > 0) stream_.consumed(credit);
  if (outcome == Inbound::Outcome::kFailed) {
    if (inbound_.error().code() == StatusCode::kResourceExhausted) {
      count_reached(Limit::kRequestBytes);
      if (limited_by_memory_) return fail(client_memory::request_too_large());
    }
    fail(inbound_.error());
  } else if (outcome == Inbound::Outcome::kOk) {
    half_close_when_drained();
  }
}

bool ServerStreamCall::on_inbound(std::string_view message) {
  ++messages_;
  if (one_request()) {
    if (messages_ > 1) {
      fail(internal_error(
          "cardinality violation: received multiple request messages for non-client-streaming "
          "RPC"));
      return false;
    }
    inbound_.want();  // a second message is an error: not one to find out late
    // A compressed request may have arrived in one frame.
    if (message.size() > client_memory::kSmallBytes && !client_memory::has_room_for_requests()) {
      fail(client_memory::refusal());
      return false;
    }
    if (message.size() > kCountedFrom) request_.set(message.size());
  }
  if (observer_ != nullptr) observer_->on_message_received(method_, message.size());
  handler_->on_message(message);
  return state_ != State::kFinished;
}

void ServerStreamCall::want_message() {
  if (state_ == State::kFinished) return;
  if (inbound_.want()) executor_.at_turn_end(*this);
}

void ServerStreamCall::on_end(const http::Headers&) {
  request_ended_ = true;
  if (state_ != State::kFinished) half_close_when_drained();
}

void ServerStreamCall::half_close_when_drained() {
  if (!request_ended_ || half_close_told_ || inbound_.has_backlog()) return;
  if (inbound_.cut_short()) {
    fail(internal_error("unexpected EOF"));
    return;
  }
  if (one_request() && messages_ == 0) {
    fail(internal_error(
        "cardinality violation: received no request message from non-client-streaming RPC"));
    return;
  }
  half_close_told_ = true;
  handler_->on_half_close();
}

// ---- what the handler sends

void ServerStreamCall::send_head(const Metadata* metadata) {
  state_ = State::kHeadSent;
  if (metadata == nullptr && subtype_.empty() && !reply_gzip_) {
    stream_.send_head(200, kPlainHead);
    return;
  }
  http::Headers& headers = scratch_headers();
  set_response_head(headers, subtype_);
  if (reply_gzip_) headers.add("grpc-encoding", "gzip");
  if (metadata != nullptr) append_metadata(headers, *metadata);
  stream_.send_head(200, headers);
}

void ServerStreamCall::send_initial_metadata(const Metadata& metadata) {
  if (state_ == State::kOpen) send_head(&metadata);
}

inline void ServerStreamCall::begin_message(size_t size, size_t wire_size, bool compressed) {
  if (state_ == State::kOpen) send_head(nullptr);
  if (observer_ != nullptr) observer_->on_message_sent(method_, size);
  const auto prefix = message_prefix(wire_size, compressed);
  stream_.send_body({prefix.data(), prefix.size()});
}

void ServerStreamCall::send(std::string_view message) {
  if (state_ == State::kFinished) return;
  if (reply_gzip_ && message.size() >= kCompressFrom) {
    const std::string packed = gzip_compress(message);
    begin_message(message.size(), packed.size(), /*compressed=*/true);
    stream_.send_body(packed);
  } else {
    begin_message(message.size(), message.size(), /*compressed=*/false);
    stream_.send_body(message);
  }
  window_bytes_ = client_memory::over_budget() ? http::ServerStream::kLowWater : kSendWindow;
  if (!can_send()) blocked_ = true;
}

void ServerCall::send_pieces(std::vector<std::string>&& pieces) {
  if (pieces.size() == 1) return send(pieces.front());
  std::string message;
  message.reserve(size_of(pieces));
  for (std::string& piece : pieces) message += std::exchange(piece, {});
  send(message);
}

void ServerStreamCall::send_pieces(std::vector<std::string>&& pieces) {
  if (reply_gzip_) return ServerCall::send_pieces(std::move(pieces));
  if (state_ == State::kFinished) return;
  const size_t size = size_of(pieces);
  begin_message(size, size, /*compressed=*/false);
  for (std::string& piece : pieces) stream_.give_body(std::move(piece));
  if (!can_send()) blocked_ = true;
}

void ServerStreamCall::send_part(std::string&& bytes, size_t remaining) {
  if (state_ == State::kFinished) return;
  const size_t size = bytes.size() + remaining;
  if (reply_gzip_ && !inside_message_ && compression_ == nullptr) try_compression(size);
  if (compression_ != nullptr) return compress_part(bytes, remaining == 0);
  if (!inside_message_) begin_message(size, size, /*compressed=*/false);
  inside_message_ = remaining > 0;
  stream_.give_body(std::move(bytes));
  if (inside_message_) {
    const bool frugal = client_memory::over_budget() && stream_.notify_when_sent();
    window_bytes_ = frugal ? 0 : kPartWindowBytes;
  } else {
    window_bytes_ = kSendWindow;
  }
  if (!can_send()) blocked_ = true;
}

void ServerStreamCall::try_compression(size_t size) {
  if (client_memory::over_budget()) return;
  client_memory::OptionalHold memory =
      client_memory::try_hold(size + codec::GzipEncoder::kStateBytes);
  if (memory == nullptr) return;
  compression_ = std::make_unique<Compression>(*this);
  compression_->memory = std::move(memory);
}

void ServerStreamCall::compress_part(std::string_view bytes, bool last) {
  using Flush = codec::GzipEncoder::Flush;
  Compression& work = *compression_;
  work.input_bytes += bytes.size();
  work.output.push_back(work.encoder.encode(bytes, last ? Flush::kFinish : Flush::kNone));
  if (!last) {
    // A part takes up to a millisecond, so other requests run between two of them.
    compression_rests_ = blocked_ = true;
    return work.next_turn.arm(0);
  }
  // The queue counts the output from here on.
  const std::unique_ptr<Compression> done = std::move(compression_);
  work.memory.reset();
  begin_message(work.input_bytes, size_of(work.output), /*compressed=*/true);
  for (std::string& piece : std::exchange(work.output, {})) stream_.give_body(std::move(piece));
  if (!can_send()) blocked_ = true;
}

void ServerStreamCall::finish(const Status& status, const Metadata& trailing) {
  if (state_ == State::kFinished) return;
  const bool resumable = !one_request() && status.code() == StatusCode::kUnavailable;
  if (state_ == State::kOpen) {
    http::Headers& headers = scratch_headers();
    set_response_head(headers, subtype_);
    append_status(headers, status);
    append_metadata(headers, trailing);
    stream_.send_head(200, headers);
    stream_.send_end();
  } else if (inside_message_ && (resumable || find(trailing, kRetryPushbackKey))) {
    stream_.abort(http::ErrorCode::kRefusedStream);
  } else if (status.ok() && trailing.empty()) {
    stream_.send_end(kOkTrailers);
  } else {
    http::Headers& headers = scratch_headers();
    append_status(headers, status);
    append_metadata(headers, trailing);
    stream_.send_end(headers);
  }
  state_ = State::kFinished;
  if (deadline_timer_) deadline_timer_->cancel();
  compression_.reset();
  if (inbound_.has_backlog()) stream_.consumed(inbound_.drop_backlog());
  observe_finish(status.code());
  executor_.at_turn_end(*this);  // drops the handler
}

void ServerStreamCall::on_writable() {
  if (!blocked_ || state_ == State::kFinished || !can_send()) return;
  blocked_ = false;
  handler_->on_can_send();
}

// ---- the end

void ServerStreamCall::on_turn_end() {
  if (state_ == State::kFinished) {
    // The handler has kept its copy of the request until now. One turn can decompress and answer
    // hundreds of requests, so they must count for as long as they exist.
    handler_.reset();
    request_.set(0);
    return;
  }
  pump({});
}

void ServerStreamCall::deadline_passed() {
  // If the client would report anything but DeadlineExceeded, let its own timer fire first. grpc-go
  // reports a truncated message as Internal.
  constexpr uint64_t kGraceMs = 500;
  const Status status = handler_->too_late();
  const bool other_code = inside_message_ || status.code() != StatusCode::kDeadlineExceeded;
  if (other_code && executor_.now_ms() < *deadline_ms_ + kGraceMs) {
    return deadline_timer_->arm(kGraceMs);
  }
  fail(status);
}

void ServerStreamCall::fail(const Status& status) {
  finish(status, {});
  handler_->on_cancel(status);
}

bool ServerStreamCall::end_with_error(const Status& why) {
  // etcd's clients resume a watch or a keep-alive after Unavailable, but not after other codes.
  Status status = one_request() ? why : unavailable(why.message());
  if (inbound_.incomplete_bytes() > client_memory::max_request_bytes()) {
    status = client_memory::request_too_large();
  }
  // The dropped output may begin in the middle of a message. See retry_pushback.h.
  inside_message_ = inside_message_ || inbound_.incomplete_bytes() == 0;
  if (state_ != State::kFinished) {
    fail(status);
  } else if (inside_message_ && !one_request()) {
    stream_.abort(http::ErrorCode::kRefusedStream);
  } else {
    http::Headers& trailers = scratch_headers();
    append_status(trailers, status);
    stream_.send_end(trailers);
  }
  return true;
}

void ServerStreamCall::on_abort(const http::Abort&) {
  if (state_ == State::kFinished) return;
  state_ = State::kFinished;
  if (deadline_timer_) deadline_timer_->cancel();
  observe_finish(StatusCode::kCanceled);
  handler_->on_cancel(Status(StatusCode::kCanceled, "context canceled"));
}

void ServerStreamCall::observe_finish(StatusCode code) {
  span_.end(code);
  if (!std::exchange(observed_, false)) return;
  observer_->on_call_finished(method_, code, executor_.now_us() - started_us_);
}

}  // namespace gatehouse::rpc
