#include "common/httpio/server_connection.h"

#include <algorithm>
#include <utility>

#include "common/base/standing_memory.h"
#include "common/httpio/server_worker.h"

namespace gatehouse::httpio {

ServerConnection::ServerConnection(ServerWorker& worker, std::unique_ptr<env::ByteStream> stream,
                                   std::shared_ptr<const tls::Context> tls, bool clear_too)
    : worker_(worker),
      options_(worker.options_),
      stream_(std::move(stream)),
      socket_(dynamic_cast<loop::Socket*>(stream_.get())),
      tls_(std::move(tls)),
      clear_too_(clear_too),
      state_deadline_ms_(deadline_after(
          worker.executor_.now_ms(),
          tls_ != nullptr ? options_.tls_handshake_timeout_ms : options_.request_head_timeout_ms)),
      timer_(worker.executor_, [this] { on_timer(); }) {}

ServerConnection::~ServerConnection() = default;

void ServerConnection::start() {
  add_fixed_memory(kSocketBytes);
  stream_->start(*this);
  set_timer();
}

uint64_t ServerConnection::now_ms() const { return worker_.executor_.now_ms(); }

void ServerConnection::wake() {
  if (flushing_) {
    woken_in_flush_ = true;
  } else if (state_ == State::kServing) {
    worker_.executor_.at_turn_end(*this);
  }
}

std::unique_ptr<http::StreamHandler> ServerConnection::on_request(http::ServerStream& stream) {
  TrafficCounters::add(worker_.counters_.requests, 1);
  head_since_ms_ = 0;
  idle_since_ms_ = 0;
  if (retired_ && http2_ == nullptr) session_->drain();
  const Status admitted = admit(stream.request());
  if (admitted.ok()) return worker_.handler_->on_request(stream);
  refused_ = true;
  if (worker_.observer_ != nullptr) worker_.observer_->on_no_memory(stream_->peer(), admitted);
  return options_.refuse(stream, admitted);
}

// ---- what the stream tells

void ServerConnection::on_bytes(std::string_view bytes) {
  TrafficCounters::add(worker_.counters_.bytes_received, bytes.size());
  switch (state_) {
    case State::kServing:
      return feed(bytes);
    case State::kTelling:
      return tell_protocol(bytes);
    case State::kHandshaking:
    case State::kClosing:
    case State::kClosed:
      return;
  }
}

void ServerConnection::on_end() {
  peer_ended_ = true;
  switch (state_) {
    case State::kTelling:
      // Who leaves without a byte looked whether the port is open.
      if (tls_ != nullptr && !first_bytes_.empty()) {
        return fail_handshake(unavailable("tls: closed during the handshake"));
      }
      return destroy();
    case State::kServing:
      session_->peer_finished();
      worker_.executor_.at_turn_end(*this);
      return;
    case State::kClosing:
      if (stream_->unsent() == 0) destroy();
      return;
    case State::kHandshaking:
    case State::kClosed:
      return;
  }
}

void ServerConnection::on_drained() {
  unsent_.set(0);
  if (drained_ms_ != kNever) {
    drained_ms_ = now_ms();  // the client is still reading
    set_timer();
  }
  if (state_ == State::kServing) {
    worker_.executor_.at_turn_end(*this);
  } else if (state_ == State::kClosing) {
    if (peer_ended_) return destroy();
    state_deadline_ms_ = now_ms() + options_.linger_ms;
    set_timer();
  }
}

void ServerConnection::on_broken(const Status& why) {
  if (state_ == State::kServing) {
    close(why);
  } else if (state_ != State::kClosed) {
    destroy();
  }
}

// ---- serving

void ServerConnection::begin_session(net::Protocol protocol) {
  if (protocol == net::Protocol::kHttp2 && options_.refuse_http2) return destroy();
  state_ = State::kServing;
  state_deadline_ms_ = kNever;
  if (protocol == net::Protocol::kHttp2) {
    std::unique_ptr<http::Http2Server> session =
        http::make_http2_server(*this, *this, stream_->peer(), options_.http2);
    http2_ = session.get();
    session_ = std::move(session);
  } else {
    session_ = http::make_http1_server(*this, *this, stream_->peer(), options_.http1);
    http1_ = static_cast<http::Http1Server*>(session_.get());
    head_since_ms_ = now_ms();
  }
  add_fixed_memory(http2_ != nullptr ? kHttp2Bytes : kHttp1Bytes);
  if (options_.stall_timeout) {
    backlogs_ = http2_ != nullptr ? static_cast<http::BacklogReporter*>(http2_) : http1_;
    backlogs_->enforce_client_memory();
    if (socket_ != nullptr) socket_->limit_kernel_unsent(kMaxKernelUnsentBytes);
  }
  idle_since_ms_ = now_ms();
  const std::string first_bytes = std::move(first_bytes_);
  std::string().swap(first_bytes_);
  worker_.executor_.at_turn_end(*this);
  if (!first_bytes.empty()) feed(first_bytes);
  if (retired_) retire();
  set_timer();
}

void ServerConnection::feed(std::string_view bytes) {
  const uint64_t requests_before = worker_.counters_.requests.load(std::memory_order_relaxed);
  session_->feed(bytes);
  if (state_ != State::kServing) return;
  // Even a refused request takes memory until its client has read the refusal.
  if (std::exchange(refused_, false) && stream_->unsent() > kMaxUnsentBytes &&
      !client_memory::fits_below(client_memory::Mark::kMaximum)) {
    return evict();
  }
  note_progress(requests_before);
  set_pause();
  // Flow control, acknowledgements and the end of the session are not all told by wake().
  worker_.executor_.at_turn_end(*this);
}

void ServerConnection::note_progress(uint64_t requests_before) {
  if (http2_ != nullptr || head_since_ms_ != 0 || options_.request_head_timeout_ms == 0) return;
  const bool began = worker_.counters_.requests.load(std::memory_order_relaxed) != requests_before;
  if (began || session_->active_streams() > 0) return;
  // Bytes, and neither a request nor the body of one: the head of the next.
  head_since_ms_ = now_ms();
  set_timer();
}

void ServerConnection::set_pause() {
  const bool pause = session_->wants_pause();
  if (pause == paused_) return;
  paused_ = pause;
  if (pause) {
    stream_->pause_reading();
  } else {
    stream_->resume_reading();
  }
}

void ServerConnection::on_turn_end() {
  if (state_ != State::kServing) return;
  // A first slice of bulk would serve nobody, and cost both ends a system call.
  if (!worker_.has_bulk_left() && session_->put_off_bulk(kWriteBytes)) {
    return worker_.add_bulk(*this);
  }
  flush(kWriteBytes);
}

void ServerConnection::flush(size_t bytes) {
  std::string& output = worker_.output_;
  flushing_ = true;
  bool more = true;
  size_t written = 0;
  for (int i = 0; i < kMaxWritesPerTurn && more && written < bytes; ++i) {
    if (stream_->unsent() > kMaxUnsentBytes) break;  // on_drained goes on
    woken_in_flush_ = false;
    output.clear();
    session_->take_output(output, bytes);
    more = output.size() >= bytes || woken_in_flush_;
    if (output.empty()) continue;
    written += output.size();
    TrafficCounters::add(worker_.counters_.bytes_sent, output.size());
    if (socket_ != nullptr && http1_ != nullptr && http1_->response_ends_with_close()) {
      socket_->reset_unless_finished();
    }
    stream_->write(output);
  }
  flushing_ = false;
  written_bytes_ += written;
  update_memory();
  if (has_backlog()) {
    unsent_.set(std::max(unsent_.bytes(), stream_->unsent()));
    worker_.slow_clients_.add(*this);
  }
  if (session_->finished() && (!more || http1_ != nullptr)) return finish();
  set_pause();
  if (session_->active_streams() > 0) {
    idle_since_ms_ = 0;
  } else if (idle_since_ms_ == 0) {
    idle_since_ms_ = now_ms();
    if (options_.idle_timeout_ms != 0 || retired_) set_timer();
  }
  if (more && stream_->unsent() <= kMaxUnsentBytes) worker_.add_bulk(*this);
}

size_t ServerConnection::bulk_write_bytes() const {
  const bool frugal = backlogs_ != nullptr && (slow_ || client_memory::over_budget());
  return frugal ? kWriteBytes : kBulkWriteBytes;
}

bool ServerConnection::has_backlog() const {
  if (backlogs_ == nullptr || state_ == State::kClosed) return false;
  return stream_->unsent() > 0 || backlogs_->may_have_backlog();
}

void ServerConnection::report_backlogs(uint64_t elapsed_ms, std::vector<http::Backlog>& out) {
  // These include the overhead of TLS, which delays the figure a little.
  const uint64_t undelivered =
      stream_->unsent() + (socket_ != nullptr ? socket_->unacknowledged_bytes() : 0);
  const http::Delivery delivery{delivered_bytes_,
                                written_bytes_ - std::min(written_bytes_, undelivered), elapsed_ms};
  delivered_bytes_ = delivery.now;
  const bool blocked = stream_->unsent() > 0;
  slow_ = blocked && delivery.now < delivery.before + kBulkWriteBytes;
  resumed_ =
      resumed_ || (blocked_ms_ > 3 * SlowClients::kSweepMs && delivery.now > delivery.before);
  blocked_ms_ = blocked && delivery.now <= delivery.before ? blocked_ms_ + elapsed_ms : 0;
  backlogs_->report_backlogs(delivery, out);
}

// ---- the end

void ServerConnection::finish() {
  if (!session_->why_finished().ok() && worker_.observer_ != nullptr) {
    worker_.observer_->on_connection_failed(stream_->peer(), session_->why_finished());
  }
  if (http1_ != nullptr && http1_->response_ends_with_close() && !http1_->response_complete()) {
    return destroy();  // FIN or close_notify would mark the end of the body
  }
  begin_closing();
}

void ServerConnection::begin_closing() {
  state_ = State::kClosing;
  idle_since_ms_ = now_ms();
  stream_->finish_writing();
  if (peer_ended_ && stream_->unsent() == 0) return destroy();
  // What the peer still sends must be read, or closing would reset the connection.
  stream_->resume_reading();
  state_deadline_ms_ =
      now_ms() + (stream_->unsent() == 0 ? options_.linger_ms : options_.flush_timeout_ms);
  set_timer();
}

void ServerConnection::retire() {
  retired_ = true;
  if (state_ != State::kServing || http2_ == nullptr) return;
  session_->drain();
  worker_.executor_.at_turn_end(*this);
}

void ServerConnection::drain() {
  drained_ms_ = now_ms();
  set_timer();
  switch (state_) {
    case State::kTelling:
    case State::kHandshaking:
      return destroy();
    case State::kServing:
      if (http2_ == nullptr) session_->drain();
      worker_.executor_.at_turn_end(*this);
      return;
    case State::kClosing:
    case State::kClosed:
      return;
  }
}

void ServerConnection::close(const Status& why) {
  if (state_ == State::kClosed) return;
  const bool serving = state_ == State::kServing;
  const Status reason = why;  // it may be the stream's own
  destroy();
  if (!serving) return;
  session_->connection_lost(reason);
  if (worker_.observer_ != nullptr) {
    worker_.observer_->on_connection_failed(stream_->peer(), reason);
  }
}

void ServerConnection::destroy() {
  if (state_ == State::kClosed) return;
  state_ = State::kClosed;
  unsent_.set(0);
  memory_.set(0);
  timer_.cancel();
  worker_.remove(*this);
}

void ServerConnection::tell(debug::Part& part) const {
  if (state_ == State::kClosed || !part.item()) return;
  const env::PeerInfo& peer = stream_->peer();
  const char* state = state_ == State::kTelling       ? "telling"
                      : state_ == State::kHandshaking ? "handshaking"
                      : state_ == State::kServing     ? "serving"
                                                      : "closing";
  part.add("client", peer.address).add("state", state).add("tls", peer.tls);
  if (session_ != nullptr) {
    part.add("protocol", http2_ != nullptr ? "HTTP/2" : "HTTP/1.1")
        .add("streams", session_->active_streams());
  }
  part.add("unsent_bytes", stream_->unsent()).add("paused", paused_);
  if (idle_since_ms_ != 0) part.add("idle_ms", now_ms() - idle_since_ms_);
}

}  // namespace gatehouse::httpio
