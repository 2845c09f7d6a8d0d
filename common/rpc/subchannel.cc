#include "common/rpc/subchannel.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/http/fields.h"
#include "common/rpc/subchannel_impl.h"
#include "common/rpc/timeout.h"
#include "common/rpc/wire.h"

namespace gatehouse::rpc {

using httpio::ClientConnection;

std::string_view channel_state_name(ChannelState state) {
  switch (state) {
    case ChannelState::kIdle:
      return "idle";
    case ChannelState::kConnecting:
      return "connecting";
    case ChannelState::kReady:
      return "ready";
    case ChannelState::kTransientFailure:
      return "transient_failure";
  }
  return "unknown";
}

namespace {

// For a Unix socket, etcd's client sends the file name. gRPC's "localhost" stands in for names that
// are not valid in an authority.
std::string authority_of(std::string_view address) {
  if (!address.starts_with("unix:") && !address.starts_with("unixs:")) {
    return std::string(http::authority_of(address));
  }
  address.remove_prefix(address.find(':') + 1);
  const std::string_view name = address.substr(address.rfind('/') + 1);
  const bool valid = std::all_of(name.begin(), name.end(), [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_' || c == ':';
  });
  return std::string(valid && !name.empty() ? name : "localhost");
}

}  // namespace

Subchannel::Impl::Impl(Subchannel& self, env::Executor& executor, net::Dialer& dialer,
                       env::Entropy& entropy, std::string address, SubchannelOptions options,
                       Subchannel::Listener* listener)
    : self_(self),
      executor_(executor),
      dialer_(dialer),
      entropy_(entropy),
      address_(std::move(address)),
      options_(std::move(options)),
      listener_(listener),
      backoff_(options_.backoff),
      backoff_timer_(executor, [this] { retry(); }) {
  CHECK(listener_ != nullptr || !options_.verify_connections);
  head_.method = "POST";
  head_.scheme = options_.tls || address_.starts_with("https://") ? "https" : "http";
  head_.authority = options_.authority.empty() ? authority_of(address_) : options_.authority;
}

Subchannel::Impl::~Impl() {
  going_ = true;
  connections_.clear();  // aborts the calls that are open
  fail_waiting(unavailable("the channel was closed"));
  CHECK(open_.empty());
}

// ---- calls

std::unique_ptr<ClientCall> Subchannel::Impl::start_verified(std::string_view path,
                                                             const CallOptions& options,
                                                             ClientHandler& handler,
                                                             Traffic traffic) {
  auto call = std::make_unique<HttpCall>(executor_, *this, options, handler);
  CallList& queue = traffic.lasting ? waiting_lasting_ : waiting_;
  queue.push_back(*call);
  if (options.deadline_ms && *options.deadline_ms <= executor_.now_ms()) {
    call->fail_unsent(Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
    return call;
  }
  if (traffic.urgent &&
      try_open(*call, path, options.metadata, /*verified=*/true, /*bypass=*/true)) {
    return call;
  }
  if (queue.size() == 1 && try_open(*call, path, options.metadata)) return call;
  wanted_ = true;
  if (options_.fail_fast && state_ == ChannelState::kTransientFailure) {
    call->fail_unsent(unreachable());
    return call;
  }
  if (queue.size() > options_.max_waiting_calls) {
    call->fail_unsent(unavailable("too many calls wait for " + waiting_for()));
    return call;
  }
  call->wait(path, options.metadata, options_.max_wait_ms);
  connect_for_waiting();
  return call;
}

std::unique_ptr<ClientCall> Subchannel::Impl::start(std::string_view path,
                                                    const CallOptions& options,
                                                    ClientHandler& handler) {
  auto call = std::make_unique<HttpCall>(executor_, *this, options, handler);
  waiting_.push_back(*call);
  if (!try_open(*call, path, options.metadata, /*verified=*/false)) {
    call->fail_unsent(unavailable("the new connection to " + address_ + " accepts no calls"));
  }
  return call;
}

void Subchannel::Impl::admit() {
  for (Connection& connection : connections_) {
    if (connection.was_ready) connection.verified = true;
  }
  open_waiting();
}

void Subchannel::Impl::refuse_unverified(const Status& why) {
  for (Connection& connection : connections_) {
    if (connection.verified || !std::exchange(connection.was_ready, false)) continue;
    quick_loss_ = true;  // so that the pauses grow although each attempt connects
    connection.link->close(why);
  }
}

bool Subchannel::Impl::try_open(HttpCall& call, std::string_view path, const Metadata& metadata,
                                bool verified, bool bypass) {
  for (Connection& connection : connections_) {
    if (connection.verified != verified || (verified && connection.bypass != bypass)) continue;
    if (connection.reserved && call.list == &waiting_lasting_) continue;
    if (connection.given_up || !connection.link->can_open()) continue;
    http::Headers& headers = head_.headers;
    head_.path = path;
    headers.clear();
    headers.add("te", "trailers");
    headers.add("content-type", "application/grpc");
    headers.add("user-agent", options_.user_agent);
    if (options_.accept_gzip) headers.add("grpc-accept-encoding", "identity,gzip");
    if (call.deadline_ms()) {
      const uint64_t now = executor_.now_ms();
      headers.add("grpc-timeout",
                  format_timeout(*call.deadline_ms() > now ? *call.deadline_ms() - now : 0));
    }
    append_metadata(headers, metadata);
    http::ClientStream* stream = connection.link->open(head_, false, call.stream_handler());
    if (stream == nullptr) continue;
    call.list->remove(call);
    open_.push_back(call);
    call.opened(*stream, connection.bypass);
    return true;
  }
  return false;
}

void Subchannel::Impl::open_waiting() {
  for (CallList* queue : {&waiting_, &waiting_lasting_}) {
    while (HttpCall* call = queue->first()) {
      if (!try_open(*call, call->path(), call->metadata())) break;
    }
  }
  connect_for_waiting();
}

void Subchannel::Impl::on_call_over(HttpCall& call) { call.list->remove(call); }

std::string Subchannel::Impl::waiting_for() const {
  std::string text = "a connection to " + address_;
  if (state_ == ChannelState::kReady && !has_unverified()) text = "a free stream to " + address_;
  if (!last_error_.ok()) text += ", last error: " + last_error_.message();
  return text;
}

Status Subchannel::Impl::unreachable() const {
  const std::string& why = last_error_.message();
  if (why.find(address_) != std::string::npos) return unavailable(why);
  return unavailable(address_ + ": " + why);
}

void Subchannel::Impl::fail_waiting(const Status& why) {
  for (CallList* queue : {&waiting_, &waiting_lasting_}) {
    while (!queue->empty()) queue->first()->fail_unsent(why);
  }
}

// ---- connections

size_t Subchannel::Impl::usable() const {
  return count(ClientConnection::State::kConnecting) + count(ClientConnection::State::kReady);
}

size_t Subchannel::Impl::count(ClientConnection::State state) const {
  return static_cast<size_t>(std::count_if(
      connections_.begin(), connections_.end(),
      [state](const Connection& c) { return !c.given_up && c.link->state() == state; }));
}

bool Subchannel::Impl::has_reserved() const {
  return std::ranges::any_of(
      connections_, [](const Connection& each) { return each.reserved && !each.given_up; });
}

void Subchannel::Impl::connect() {
  backoff_timer_.cancel();
  attempt_at_ms_ = executor_.now_ms();
  Connection connection;
  connection.verified = !options_.verify_connections;
  connection.reserved = usable() > 0 && !has_reserved();
  httpio::ClientConnectionOptions options = options_.connection;
  options.keepalive_time_ms = keepalive_time_ms_;
  connection.link =
      std::make_unique<ClientConnection>(executor_, dialer_, address_, std::move(options), *this);
  connections_.push_back(std::move(connection));
  update_state();
}

void Subchannel::Impl::open_bypass() {
  const auto in_the_way = [](const Connection& each) {
    return !each.given_up && (each.bypass || !each.verified);
  };
  if (!accepts_calls() || backoff_timer_.armed() || std::ranges::any_of(connections_, in_the_way)) {
    return;
  }
  connect();
  connections_.back().reserved = false;
  connections_.back().bypass = true;
}

void Subchannel::Impl::close_bypass() {
  for (Connection& connection : connections_) {
    if (!std::exchange(connection.bypass, false)) continue;
    connection.given_up = true;
    connection.link->drain();
  }
}

void Subchannel::Impl::retry() {
  if (usable() == 0 && wanted_) {
    connect();
  } else {
    connect_for_waiting();
    update_state();
  }
}

void Subchannel::Impl::connect_for_waiting() {
  if (calls_waiting() == 0 || backoff_timer_.armed()) return;
  const auto pending = [](const Connection& each) { return !each.given_up && !each.verified; };
  if (std::ranges::any_of(connections_, pending)) return;
  const size_t connecting = count(ClientConnection::State::kConnecting);
  const size_t ready = count(ClientConnection::State::kReady);
  const size_t limit =
      waiting_lasting_.empty() ? options_.max_connections : options_.max_lasting_connections;
  const bool lost_reserved = ready > 1 && !has_reserved();
  if (connecting == 0 && (ready < limit || lost_reserved)) connect();
}

void Subchannel::Impl::connect_now() {
  wanted_ = true;
  if (usable() == 0) connect();
}

void Subchannel::Impl::drain() {
  wanted_ = false;
  failing_ = false;
  backoff_timer_.cancel();
  for (Connection& connection : connections_) {
    // A canceled attempt closes only at the end of the turn. It must neither delay a new attempt
    // nor fail the calls that wait for one.
    if (!connection.was_ready) connection.given_up = true;
    if (!connection.suspended()) connection.link->drain();
  }
  update_state();
}

std::vector<Subchannel::Impl::Connection>::iterator Subchannel::Impl::find(
    const ClientConnection& link) {
  const auto found = std::ranges::find_if(
      connections_, [&link](const Connection& each) { return each.link.get() == &link; });
  CHECK(found != connections_.end());
  return found;
}

void Subchannel::Impl::on_connection_state(ClientConnection& link, ClientConnection::State state) {
  const auto found = find(link);
  switch (state) {
    case ClientConnection::State::kConnecting:
      break;
    case ClientConnection::State::kReady:
      found->was_ready = true;
      found->ready_at_ms = executor_.now_ms();
      last_error_ = Status();
      failing_ = false;
      if (!quick_loss_) backoff_.reset();
      update_state();
      if (!found->verified) listener_->on_unverified_connection();
      open_waiting();
      break;
    case ClientConnection::State::kDraining:
      give_up(*found);
      break;
    case ClientConnection::State::kClosed: {
      Connection lost = std::move(*found);
      connections_.erase(found);
      give_up(lost);
      executor_.destroy_later(std::move(lost.link));
      if (lost.suspended() && listener_ != nullptr) listener_->on_suspension_ended();
      break;
    }
  }
}

// Connects again at once after a connection that served for a while, and after a first one that
// served for a moment. An endpoint that takes connections only to drop them is given the pauses of
// one that takes none.
void Subchannel::Impl::give_up(Connection& connection) {
  if (!connection.link->why_closed().ok()) last_error_ = connection.link->why_closed();
  keepalive_time_ms_ = std::max(keepalive_time_ms_, connection.link->next_keepalive_time_ms());
  if (std::exchange(connection.given_up, true)) return;
  for (Connection& each : connections_) each.bypass = false;
  const uint64_t now = executor_.now_ms();
  bool pause = true;
  if (connection.was_ready) {
    const bool quick = now - connection.ready_at_ms < options_.backoff.first_ms;
    pause = quick && quick_loss_;
    quick_loss_ = quick;
  } else {
    failing_ = true;
  }
  if (wanted_) {
    if (pause && !backoff_timer_.armed()) {
      // Counted from the attempt's start: one that took long has had its pause.
      const uint64_t due = attempt_at_ms_ + backoff_.next_ms(entropy_);
      backoff_timer_.arm(due > now ? due - now : 0);
    }
    if (usable() == 0 && !backoff_timer_.armed()) connect();
    if (usable() == 0 && failing_ && options_.fail_fast) fail_waiting(unreachable());
  }
  update_state();
  connect_for_waiting();
}

void Subchannel::Impl::on_can_open(ClientConnection&) {
  if (calls_waiting() > 0) open_waiting();
}

// ---- state

void Subchannel::Impl::update_state() {
  if (count(ClientConnection::State::kReady) > 0) {
    install(ChannelState::kReady);
  } else if (failing_ && wanted_) {
    install(ChannelState::kTransientFailure);
  } else if (count(ClientConnection::State::kConnecting) > 0 || backoff_timer_.armed()) {
    install(ChannelState::kConnecting);
  } else {
    install(ChannelState::kIdle);
  }
}

void Subchannel::Impl::install(ChannelState state) {
  state_ = state;
  if (state_ != told_ && listener_ != nullptr) executor_.at_turn_end(*this);
}

void Subchannel::Impl::on_turn_end() {
  if (told_ == state_) return;
  told_ = state_;
  listener_->on_subchannel_state(
      self_, state_, state_ == ChannelState::kTransientFailure ? last_error_ : Status());
}

// ---- Subchannel

Subchannel::Subchannel(env::Executor& executor, net::Dialer& dialer, env::Entropy& entropy,
                       std::string address, SubchannelOptions options, Listener* listener)
    : impl_(std::make_unique<Impl>(*this, executor, dialer, entropy, std::move(address),
                                   std::move(options), listener)) {}
Subchannel::~Subchannel() = default;

std::unique_ptr<ClientCall> Subchannel::start(std::string_view path, const CallOptions& options,
                                              ClientHandler& handler) {
  return impl_->start_verified(path, options, handler, {});
}
CallTarget& Subchannel::target(Traffic traffic) { return impl_->target(traffic); }
void Subchannel::open_bypass() { impl_->open_bypass(); }
void Subchannel::close_bypass() { impl_->close_bypass(); }
bool Subchannel::has_bypass() const { return impl_->has_bypass(); }
uint64_t Subchannel::bulk_received_ms() const { return impl_->bulk_received_ms(); }
bool Subchannel::accepts_calls() const { return impl_->accepts_calls(); }
bool Subchannel::has_unverified() const { return impl_->has_unverified(); }
CallTarget& Subchannel::unverified() { return *impl_; }
void Subchannel::admit() { impl_->admit(); }
void Subchannel::refuse_unverified(const Status& why) { impl_->refuse_unverified(why); }
void Subchannel::fail_waiting(const Status& why) { impl_->fail_waiting(why); }
void Subchannel::connect_now() { impl_->connect_now(); }
void Subchannel::drain() { impl_->drain(); }
size_t Subchannel::suspend_silent(uint64_t since_ms, const Status& why, const Keep& keep) {
  return impl_->suspend_silent(since_ms, why, keep);
}
bool Subchannel::has_suspended() const { return impl_->has_suspended(); }
uint64_t Subchannel::round_trip_ms() const { return impl_->round_trip_ms(); }
bool Subchannel::uploading() const { return impl_->uploading(); }
bool Subchannel::congested(uint64_t waited_ms) const {
  return impl_->congested(waited_ms, impl_->now_ms());
}
ChannelState Subchannel::state() const { return impl_->state(); }
const Status& Subchannel::last_error() const { return impl_->last_error(); }
const std::string& Subchannel::address() const { return impl_->address(); }
size_t Subchannel::calls_in_flight() const { return impl_->calls_in_flight(); }
size_t Subchannel::calls_waiting() const { return impl_->calls_waiting(); }
size_t Subchannel::connections() const { return impl_->connections(); }

}  // namespace gatehouse::rpc
