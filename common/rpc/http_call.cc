#include "common/rpc/http_call.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "common/base/check.h"
#include "common/base/standing_memory.h"
#include "common/http/error_code.h"
#include "common/rpc/framing.h"
#include "common/rpc/wire.h"

namespace gatehouse::rpc {
namespace {

const char kDeadlineText[] = "context deadline exceeded";

// For calls that receive in bulk. The window is renewed by halves, so this fills 2 Gbit/s.
constexpr size_t kWindowBytesPerMs = size_t{512} * 1024;
constexpr size_t kWideWindowBytes = size_t{1024} * 1024;
constexpr uint64_t kMaxWindowMs = 32;
// On a short link, more wide windows would only put megabytes in front of small responses.
constexpr int kMaxWidePartCalls = 4;
std::atomic<int> wide_part_calls{0};
// A full link delivers full packets.
constexpr size_t kBulkPieceBytes = 1024;

size_t window_for_distance(const http::ClientStream& stream) {
  return std::min(stream.round_trip_ms(), kMaxWindowMs) * kWindowBytesPerMs;
}

// In this time, even the narrowest window lets more than kPartWindowBytes pass. The constant allows
// for a busy server.
uint64_t burst_ms(const http::ClientStream& stream) {
  constexpr uint64_t kMaxRoundTripMs = 10'000;
  return 3 * std::min(stream.round_trip_ms(), kMaxRoundTripMs) + 50;
}

// A stream keeps its window for life, and the server fills it as soon as the reader stalls.
bool reserve_window(client_memory::StandingHold& window, size_t bytes) {
  if (client_memory::over_budget() ||
      !client_memory::fits_below(client_memory::Mark::kWideWindows, bytes - window.bytes())) {
    return false;
  }
  window.set(bytes);
  return true;
}

// A message that is received whole is copied on its way to the client.
size_t max_message_bytes(const CallOptions& options, bool accepts_parts) {
  return std::min(options.max_receive_bytes,
                  accepts_parts ? SIZE_MAX : client_memory::max_bytes() / 2);
}

// Bad metadata from a server costs it that metadata, not the call.
Metadata lenient_metadata(const http::Headers& headers) {
  Result<Metadata> metadata = metadata_from(headers);
  return metadata.ok() ? *std::move(metadata) : Metadata();
}

}  // namespace

bool HttpCall::Owner::congested(uint64_t waited_ms, uint64_t now_ms) const {
  const uint64_t halfway_ms = now_ms - waited_ms / 2;
  return answered_call_ms_ <= halfway_ms && (bulk_received_ms_ > halfway_ms || uploading());
}

void HttpCall::Owner::note_answer(uint64_t opened_ms) {
  answered_call_ms_ = std::max(answered_call_ms_, opened_ms);
}

void HttpCall::Owner::note_body(size_t bytes, uint64_t now_ms) {
  if (bytes >= kBulkPieceBytes) bulk_received_ms_ = now_ms;
}

HttpCall::HttpCall(env::Executor& executor, Owner& owner, const CallOptions& options,
                   ClientHandler& handler)
    : executor_(executor),
      owner_(&owner),
      handler_(handler),
      accepts_parts_(handler.accepts_parts()),
      permanent_(options.permanent),
      deadline_ms_(options.deadline_ms),
      max_silence_ms_(options.max_silence_ms),
      cancels_promptly_(options.cancels_promptly),
      progress_ms_(executor.now_ms()),
      inbound_(max_message_bytes(options, accepts_parts_)),
      timer_(executor, [this] { on_timer(); }) {
  if (accepts_parts_) inbound_.allow_parts(kMaxWholeMessageBytes);
  if (client_memory::max_bytes() != SIZE_MAX) inbound_.share_blocks();
}

HttpCall::~HttpCall() {
  if (gone_ != nullptr) *gone_ = true;
  if (counted_) --wide_part_calls;
  if (stream_ != nullptr) stream_->cancel();
  leave_owner();
}

void HttpCall::leave_owner() {
  if (owner_ != nullptr) std::exchange(owner_, nullptr)->on_call_over(*this);
}

// ---- on the way to a stream

void HttpCall::wait(std::string_view path, const Metadata& metadata, uint64_t max_wait_ms) {
  kept_ = std::make_unique<Kept>();
  kept_->path = path;
  kept_->metadata = metadata;
  if (max_silence_ms_ != 0) max_wait_ms = std::min(max_wait_ms, max_silence_ms_);
  arm(std::min(executor_.now_ms() + max_wait_ms, deadline_ms_.value_or(UINT64_MAX)));
}

void HttpCall::opened(http::ClientStream& stream, bool on_bypass) {
  CHECK(state_ == State::kWaiting);
  on_bypass_ = on_bypass;
  if (cancels_promptly_) stream.exempt_from_pacing();
  state_ = State::kOpen;
  stream_ = &stream;
  opened_ms_ = executor_.now_ms();
  arm_while_open();
  if (kept_ == nullptr) return;
  if (!kept_->body.empty()) stream.send_body(kept_->body);
  if (kept_->half_closed) stream.send_end();
  kept_.reset();
}

void HttpCall::arm(uint64_t when_ms) {
  const uint64_t now = executor_.now_ms();
  timer_.arm(when_ms > now ? when_ms - now : 0);
}

void HttpCall::arm_while_open() {
  uint64_t due_ms = deadline_ms_.value_or(UINT64_MAX);
  // Polled, because no callback reports that some of the request has left.
  if (max_silence_ms_ != 0)
    due_ms = std::min(due_ms, executor_.now_ms() + (max_silence_ms_ + 3) / 4);
  due_ms == UINT64_MAX ? timer_.cancel() : arm(due_ms);
}

bool HttpCall::check_silence() {
  if (max_silence_ms_ == 0) return false;
  const uint64_t now = executor_.now_ms();
  const size_t unsent = stream_ != nullptr ? stream_->unsent() : 0;
  if (std::exchange(unsent_bytes_, unsent) != unsent || inbound_.has_backlog()) progress_ms_ = now;
  const bool queued = state_ == State::kOpen && owner_->congested(now - progress_ms_, now);
  return !queued && now - progress_ms_ >= max_silence_ms_;
}

void HttpCall::on_timer() {
  if (state_ == State::kOver) {
    const std::unique_ptr<CallResult> result = std::move(result_);
    handler_.on_finish(*result);  // may destroy this
    return;
  }
  const uint64_t now = executor_.now_ms();
  const bool deadline = (deadline_ms_ && now >= *deadline_ms_) || check_silence();
  if (state_ == State::kOpen) {
    deadline ? fail(Status(StatusCode::kDeadlineExceeded, kDeadlineText)) : arm_while_open();
    return;
  }
  std::string what = " while waiting for " + owner_->waiting_for();
  end(CallResult{deadline ? Status(StatusCode::kDeadlineExceeded, kDeadlineText + what)
                          : unavailable("timed out" + what),
                 {},
                 Executed::kNo});
}

void HttpCall::fail_unsent(Status status) {
  end_later(CallResult{std::move(status), {}, Executed::kNo});
}

// ---- what the caller sends

void HttpCall::send(std::string_view message) {
  // The server may have ended the stream while the handler still has messages to read.
  if (state_ == State::kOver || ended_) return;
  if (stream_ == nullptr) {
    // Before wait() or opened() nobody but Subchannel::start has seen the call.
    append_message(kept_->body, message);
  } else {
    const auto prefix = message_prefix(message.size(), false);
    stream_->send_body({prefix.data(), prefix.size()});
    stream_->send_body(message);
  }
  if (!can_send()) blocked_ = true;
}

bool HttpCall::can_send() const {
  if (stream_ != nullptr) return stream_->unsent() <= kSendWindow;
  return kept_ == nullptr || kept_->body.size() <= kSendWindow;
}

void HttpCall::half_close() {
  if (stream_ != nullptr) {
    stream_->send_end();
  } else if (kept_ != nullptr) {
    kept_->half_closed = true;
  }
}

void HttpCall::on_writable() {
  if (!blocked_ || !can_send()) return;
  blocked_ = false;
  handler_.on_can_send();
}

// ---- what the server sends

void HttpCall::on_head(int status, const http::Headers& headers) {
  progress_ms_ = executor_.now_ms();
  if (std::optional<Status> grpc_status = status_from(headers)) {
    status_ = std::move(grpc_status);  // trailers only: the end follows
    trailing_ = lenient_metadata(headers);
    return;
  }
  if (status != 200) {
    fail(status_from_http(status));
    return;
  }
  const std::string_view type = headers.get("content-type").value_or("");
  if (!grpc_content_subtype(type)) {
    fail(Status(StatusCode::kUnknown,
                "transport: received unexpected content-type \"" + http::printable(type) + "\""));
    return;
  }
  const std::string_view encoding = headers.get("grpc-encoding").value_or("identity");
  if (encoding == "gzip") {
    inbound_.allow_gzip();
  } else if (encoding != "identity") {
    fail(internal_error("grpc: Decompressor is not installed for grpc-encoding \"" +
                        http::printable(encoding) + "\""));
    return;
  }
  handler_.on_initial_metadata(lenient_metadata(headers));
}

void HttpCall::on_body(std::string_view bytes) {
  if (status_) {  // a body after trailers-only says nothing
    stream_->consumed(bytes.size());
    return;
  }
  if (!on_bypass_) owner_->note_body(bytes.size(), executor_.now_ms());
  pump(bytes);
}

bool HttpCall::on_inbound(std::string_view message) {
  if (bulk()) inbound_.allow_parts(kMaxWholeStreamBytes);
  received_ = true;
  // The handler may destroy this object; the flag on the stack of pump() outlives it.
  bool* const gone = gone_;
  handler_.on_message(message);
  return !*gone;
}

bool HttpCall::on_inbound_part(std::string_view bytes, size_t remaining) {
  in_parts_ = remaining > 0;
  if (!in_parts_) window_.reset();  // a stream must not keep the budget for its lifetime
  bool* const gone = gone_;
  handler_.on_part(bytes, remaining);
  return !*gone;
}

void HttpCall::widen_window() {
  size_t bytes = kWideWindowBytes;
  if (bulk()) {
    bytes = std::max(bytes, window_for_distance(*stream_));
    if (bytes == kWideWindowBytes && wide_part_calls >= kMaxWidePartCalls) return;
    // The window is held in memory whenever the call's own client is slow. Each call leaves as much
    // of the budget as it takes, so that paused clients do not use it all.
    while (bytes > kWideWindowBytes && client_memory::try_hold(2 * bytes) == nullptr) bytes /= 2;
    window_ = client_memory::try_hold(bytes);
    if (window_ == nullptr) return;
    ++wide_part_calls;
    counted_ = true;
  } else if (in_parts_) {
    window_ = client_memory::try_hold(bytes);
    if (window_ == nullptr) return;
  } else if (!reserve_window(grown_window_, bytes)) {
    return;
  }
  window_bytes_ = bytes;
  measured_ms_ = executor_.now_ms();
  stream_->widen_window(bytes);
}

// Half of the window has been read. If that took only about a round trip, the limit is the window,
// and neither the link nor the reader.
void HttpCall::grow_window() {
  const uint64_t took_ms = progress_ms_ - std::exchange(measured_ms_, progress_ms_);
  consumed_bytes_ = 0;
  const size_t bytes = std::min(4 * window_bytes_, window_for_distance(*stream_));
  if (bytes <= window_bytes_ || took_ms / 2 > stream_->round_trip_ms()) return;
  if (!reserve_window(grown_window_, bytes)) return;
  window_bytes_ = bytes;
  stream_->widen_window(bytes);
}

void HttpCall::pump(std::string_view bytes) {
  progress_ms_ = executor_.now_ms();
  bool gone = false;
  gone_ = &gone;
  size_t credit = 0;
  const Inbound::Outcome outcome = inbound_.feed(bytes, *this, credit);
  if (gone) return;
  gone_ = nullptr;
  if (stream_ != nullptr && credit > 0) {
    stream_->consumed(credit);
    // Only a burst widens a stream's window. On a slow link, a wide one gains nothing, and its
    // contents occupy the link for seconds after the stream has been canceled.
    const bool needs_burst = window_bytes_ == 0 && !bulk() && !permanent_;
    if (needs_burst && progress_ms_ - measured_ms_ > burst_ms(*stream_)) {
      measured_ms_ = progress_ms_;
      consumed_bytes_ = 0;
    }
    consumed_bytes_ += credit;
    if (window_bytes_ == 0) {
      if (consumed_bytes_ > (bulk() ? kPartBytes : kPartWindowBytes)) widen_window();
    } else if (!bulk() && consumed_bytes_ >= window_bytes_ / 2) {
      grow_window();
    }
  }
  if (outcome == Inbound::Outcome::kFailed) {
    fail(inbound_.error());
  } else if (bulk() && inbound_.kept_bytes() > client_memory::kSmallBytes / 2 &&
             !client_memory::has_room_for_requests()) {
    // A server interleaves its responses, so thousands can be incomplete at once.
    fail(client_memory::cancellation());
  } else {
    finish_when_drained();
  }
}

void HttpCall::want_message() {
  if (state_ != State::kOver && inbound_.want()) executor_.at_turn_end(*this);
}

void HttpCall::on_turn_end() {
  if (state_ != State::kOver) pump({});
}

void HttpCall::on_end(const http::Headers& trailers) {
  // Headers alone would prove nothing, because they overtake queued data.
  if (!on_bypass_) owner_->note_answer(opened_ms_);
  stream_ = nullptr;
  if (!status_) {
    status_ = status_from(trailers);
    trailing_ = lenient_metadata(trailers);
    if (!status_) {
      end(CallResult{internal_error("server closed the stream without sending trailers"),
                     {},
                     Executed::kMaybe});
      return;
    }
  }
  ended_ = true;
  finish_when_drained();
}

// Messages come before the status, even where the handler takes its time.
void HttpCall::finish_when_drained() {
  if (!ended_ || inbound_.has_backlog()) return;
  if (status_->ok() && inbound_.cut_short()) status_ = internal_error("unexpected EOF");
  end(CallResult{*std::move(status_), std::move(trailing_), Executed::kYes});
}

void HttpCall::on_abort(const http::Abort& abort) {
  stream_ = nullptr;
  CallResult result;
  result.executed = abort.surely_not_processed ? Executed::kNo : Executed::kMaybe;
  result.crossed_goaway = abort.crossed_goaway;
  if (abort.by_peer_reset) {
    const StatusCode code = http::status_code_of(abort.code);
    const bool late = deadline_ms_ && executor_.now_ms() >= *deadline_ms_;
    result.status = code == StatusCode::kCanceled && late
                        ? Status(StatusCode::kDeadlineExceeded, kDeadlineText)
                        : Status(code, "stream terminated by RST_STREAM with error code: " +
                                           http::error_code_name(abort.code));
  } else {
    result.status = abort.status.ok() ? unavailable("the connection was closed") : abort.status;
  }
  end(std::move(result));
}

// ---- the end

void HttpCall::fail(Status status) {
  if (stream_ != nullptr) std::exchange(stream_, nullptr)->cancel();
  end(CallResult{std::move(status), {}, Executed::kMaybe});
}

void HttpCall::end(CallResult result) {
  if (owner_ != nullptr && owner_->going()) {
    end_later(std::move(result));
    return;
  }
  state_ = State::kOver;
  timer_.cancel();
  leave_owner();
  handler_.on_finish(result);  // may destroy this
}

void HttpCall::end_later(CallResult result) {
  result_ = std::make_unique<CallResult>(std::move(result));
  state_ = State::kOver;
  leave_owner();
  timer_.arm(0);
}

}  // namespace gatehouse::rpc
