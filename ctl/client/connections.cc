#include "ctl/client/connections.h"

#include <algorithm>
#include <set>
#include <unordered_map>
#include <utility>

#include "common/net/tcp_dialer.h"
#include "common/rpc/subchannel.h"
#include "ctl/cli/json.h"
#include "ctl/client/join_probe.h"
#include "ctl/client/network.h"
#include "ctl/client/proxy_probe.h"
#include "ctl/client/tls.h"
#include "etcd/errors.h"
#include "etcd/go_client.h"

namespace gatehouse::ctl {
namespace {

constexpr uint64_t kDefaultDialMs = 2'000;
constexpr uint64_t kRetryMs = 25;
// --dial-timeout ends with the TCP connection. On a long link, TLS and HTTP/2 take longer than
// that.
constexpr uint64_t kHandshakesMs = 10'000;
// When a call is this late, a proxy is asked why, so that the answer is there by the deadline.
constexpr uint64_t kLateMs = 500;
constexpr size_t kReadAhead = 16;  // messages

uint64_t to_ms(std::chrono::nanoseconds time) {
  return static_cast<uint64_t>(
      std::max<int64_t>(0, std::chrono::duration_cast<std::chrono::milliseconds>(time).count()));
}

std::string_view without_scheme(std::string_view endpoint) {
  const size_t scheme = endpoint.find("://");
  if (scheme != std::string_view::npos) endpoint.remove_prefix(scheme + 3);
  if (endpoint.ends_with('/')) endpoint.remove_suffix(1);
  return endpoint;
}

}  // namespace

class Connections::Loop final : public wire::Subchannel::Listener {
 public:
  Loop(ClientOptions options, std::shared_ptr<const tls::Context> tls);
  ~Loop();

  class Running;

  void start(const std::shared_ptr<Call>& call, CallPlan plan);
  Running* find(const std::shared_ptr<Call>& call);  // null once it is over
  void end(const std::shared_ptr<Call>& call, Status status);

 private:
  struct Endpoint {
    std::string text;  // as the user wrote it
    bool tls = false;
    std::unique_ptr<net::TcpDialer> dialer;
    std::unique_ptr<wire::Subchannel> channel;
    // Once a first attempt failed: the same address with TLS for without, and the reverse. If that
    // is how it can be reached, the user wants to know.
    std::unique_ptr<net::TcpDialer> other_dialer;
    std::unique_ptr<wire::Subchannel> other;
    bool other_way = false;
    std::unique_ptr<JoinProbe> join_probe;  // from a failure until it is connected
    std::unique_ptr<ProxyProbe> proxy_probe;  // once a call has been late
  };

  Endpoint make_endpoint(const std::string& text);
  std::unique_ptr<wire::Subchannel> connect(const std::string& address, net::TcpDialer& dialer);
  void on_subchannel_state(wire::Subchannel& channel, wire::ChannelState state,
                           const Status& why) override;
  void try_other_way(Endpoint& endpoint);
  // The next that is connected; none.
  std::optional<size_t> choose(const std::vector<size_t>& avoid);
  void renew_certificate();
  void route_waiting();
  std::string reason(const Endpoint& endpoint) const;
  std::string reasons() const;
  void warn();

  const ClientOptions options_;
  std::shared_ptr<const tls::Context> tls_;  // null where no endpoint takes it
  const uint64_t dial_ms_;
  std::vector<Endpoint> endpoints_;
  size_t turn_ = 0;
  std::unordered_map<const Call*, std::unique_ptr<Running>> calls_;
};

// A call on the network's thread: it waits for an endpoint, then is with it.
class Connections::Loop::Running final : private wire::ClientHandler {
 public:
  Running(Loop& loop, std::shared_ptr<Call> call, CallPlan plan)
      : loop_(loop),
        call_(std::move(call)),
        plan_(std::move(plan)),
        timer_(network_loop(), [this] { on_timer(); }) {
    if (plan_.timeout_ms) deadline_ms_ = network_loop().now_ms() + *plan_.timeout_ms;
    look_for_endpoint(loop_.dial_ms_);
  }

  // To an endpoint, if it is with none and one is there.
  void route() {
    if (inner_) return;
    const std::optional<size_t> chosen = loop_.choose(learners_);
    if (!chosen) return;
    endpoint_ = *chosen;
    timer_.cancel();
    const uint64_t limit_ms = plan_.timeout_ms.value_or(plan_.max_silence_ms);
    if (limit_ms != 0) late_timer_.arm(std::min(kLateMs, limit_ms / 2));
    wire::CallOptions options;
    options.metadata = plan_.metadata;
    // A proxy that reaches no member then returns the call, so that it can go to another endpoint.
    if (plan_.unary && loop_.endpoints_.size() > 1) {
      options.metadata.emplace_back(etcd::kClientApiVersionKey, "3.7");
    }
    options.deadline_ms = deadline_ms_;
    options.max_silence_ms = plan_.max_silence_ms;
    options.max_receive_bytes = plan_.max_receive_bytes;
    if (loop_.options_.max_receive_bytes > 0) {
      options.max_receive_bytes =
          std::min(plan_.max_receive_bytes, static_cast<size_t>(loop_.options_.max_receive_bytes));
    }
    inner_ = loop_.endpoints_[endpoint_].channel->start(plan_.path, options, *this);
    if (plan_.unary) inner_->send(plan_.request);
    for (const std::string& message : kept_) inner_->send(message);
    if (plan_.unary || half_closed_) inner_->half_close();
  }

  void send(std::string message) {
    if (inner_) inner_->send(message);
    if (!answered_) kept_.push_back(std::move(message));
  }
  void half_close() {
    half_closed_ = true;
    if (inner_) inner_->half_close();
  }
  void want_more() {
    if (inner_ && std::exchange(paused_, false)) inner_->want_message();
  }
  void give_up() { call_->finish(Status(StatusCode::kCanceled, "context canceled")); }

 private:
  void on_message(std::string_view message) override {
    answered_ = true;
    kept_.clear();
    if (call_->deliver(std::string(message)) < kReadAhead) {
      inner_->want_message();
    } else {
      paused_ = true;
    }
  }

  void on_finish(const wire::CallResult& result) override {
    const Status status = result.status;
    handed_back_ = etcd::kNoConnection.matches(status);
    if (handed_back_) on_late();
    const bool lost = (handed_back_ || result.executed == wire::Executed::kNo) &&
                      status.code() == StatusCode::kUnavailable;
    const bool learner = etcd::errors::kNotForLearner.matches(status);
    if (learner) learners_.push_back(endpoint_);
    if (!answered_ && (lost || (learner && learners_.size() < loop_.endpoints_.size()))) {
      inner_.reset();
      look_for_endpoint(kRetryMs);
      return;
    }
    const Endpoint& endpoint = loop_.endpoints_[endpoint_];
    if (status.code() == StatusCode::kDeadlineExceeded && !answered_ && end_if_proxy_not_ready()) {
      return;
    }
    if (status.code() != StatusCode::kDeadlineExceeded || result.executed == wire::Executed::kYes) {
      return loop_.end(call_, status);
    }
    const char* const silent = plan_.path.ends_with("/Authenticate")
                                   ? " does not answer the login, which needs a quorum"
                                   : " does not answer";
    const std::string why =
        result.executed == wire::Executed::kNo ? loop_.reasons() : ": " + endpoint.text + silent;
    loop_.end(call_, Status(status.code(), "context deadline exceeded" + why));
  }

  // For a call whose time is up.
  bool end_if_proxy_not_ready() {
    const Endpoint& endpoint = loop_.endpoints_[endpoint_];
    if (!endpoint.proxy_probe || endpoint.proxy_probe->reason().empty()) return false;
    loop_.end(call_, Status(StatusCode::kDeadlineExceeded,
                            "context deadline exceeded: the proxy " + endpoint.text +
                                " is not ready: " + endpoint.proxy_probe->reason()));
    return true;
  }

  void on_late() {
    // A call that has ended is destroyed only at the end of the turn.
    if (!inner_ || answered_ || call_->over()) return;
    Endpoint& endpoint = loop_.endpoints_[endpoint_];
    if (!endpoint.proxy_probe) {
      endpoint.proxy_probe =
          std::make_unique<ProxyProbe>(endpoint.text, loop_.options_.tls, loop_.dial_ms_);
    }
    endpoint.proxy_probe->ask();
  }

  void look_for_endpoint(uint64_t ms) {
    give_up_ms_ = deadline_ms_;
    if (plan_.connect_ms) give_up_ms_ = network_loop().now_ms() + *plan_.connect_ms;
    wait(ms);
  }
  void wait(uint64_t ms) {
    const uint64_t now = network_loop().now_ms();
    if (give_up_ms_) ms = std::min(ms, *give_up_ms_ > now ? *give_up_ms_ - now : 0);
    timer_.arm(ms);
  }

  void on_timer() {
    if (give_up_ms_ && network_loop().now_ms() >= *give_up_ms_) {
      if (handed_back_ && end_if_proxy_not_ready()) return;
      loop_.end(call_, Status(StatusCode::kDeadlineExceeded,
                              "context deadline exceeded" + loop_.reasons()));
      return;
    }
    route();
    if (inner_) return;
    for (Endpoint& endpoint : loop_.endpoints_) {
      const bool silent = endpoint.channel->state() == wire::ChannelState::kConnecting;
      if (silent && endpoint.other == nullptr) loop_.try_other_way(endpoint);
    }
    if (!give_up_ms_) loop_.warn();
    wait(loop_.dial_ms_);
  }

  Loop& loop_;
  const std::shared_ptr<Call> call_;
  const CallPlan plan_;
  std::optional<uint64_t> deadline_ms_;
  std::optional<uint64_t> give_up_ms_;  // looking for an endpoint
  size_t endpoint_ = 0;                 // while inner_ is there
  std::unique_ptr<wire::ClientCall> inner_;
  std::vector<size_t> learners_;   // that refused it
  std::vector<std::string> kept_;  // what was sent, until the call cannot go elsewhere
  bool half_closed_ = false;
  bool answered_ = false;
  bool handed_back_ = false;  // by the last endpoint, a proxy that reaches no member
  bool paused_ = false;
  env::Timer timer_;  // while it waits for an endpoint
  env::Timer late_timer_{network_loop(), [this] { on_late(); }};
};

Connections::Loop::Loop(ClientOptions options, std::shared_ptr<const tls::Context> tls)
    : options_(std::move(options)),
      tls_(std::move(tls)),
      dial_ms_(options_.dial_timeout.count() > 0 ? to_ms(options_.dial_timeout) : kDefaultDialMs) {
  for (const std::string& text : options_.endpoints) endpoints_.push_back(make_endpoint(text));
  for (Endpoint& endpoint : endpoints_) endpoint.channel->connect_now();
}

Connections::Loop::~Loop() {
  while (!calls_.empty()) {
    calls_.begin()->second->give_up();
    calls_.erase(calls_.begin());
  }
}

Connections::Loop::Endpoint Connections::Loop::make_endpoint(const std::string& text) {
  Endpoint endpoint;
  endpoint.text = text;
  endpoint.tls = takes_tls(text, options_.tls);
  net::TcpDialerOptions dialing{.proxy_variable = net::ProxyVariable::kHttps};
  dialing.timeout_ms = dial_ms_;
  dialing.min_handshake_ms = kHandshakesMs;
  if (options_.keepalive_time.count() > 0) {
    // As in grpc-go. A lease renewal into a forgotten connection would otherwise wait for a ping.
    dialing.unacknowledged_ms =
        static_cast<uint32_t>(std::min<uint64_t>(to_ms(options_.keepalive_timeout), INT32_MAX));
  }
  if (endpoint.tls) {
    dialing.make_tls = [this, text, again = std::make_shared<bool>()](const std::string& /*host*/) {
      if (std::exchange(*again, true)) renew_certificate();
      return start_tls(tls_, options_.tls, text);
    };
  }
  endpoint.dialer = std::make_unique<net::TcpDialer>(network_loop(), std::move(dialing));
  endpoint.channel = connect(text, *endpoint.dialer);
  return endpoint;
}

// A watch or a mirror outlives certificates. Files that are half replaced leave the old one.
void Connections::Loop::renew_certificate() {
  if (!options_.tls.reread_own) return;
  Credentials renewed = options_.tls;
  renewed.own = renewed.reread_own();
  if (renewed.own == nullptr) return;
  if (auto context = make_tls_context(renewed, "h2"); context.ok()) tls_ = *std::move(context);
}

std::unique_ptr<wire::Subchannel> Connections::Loop::connect(const std::string& address,
                                                             net::TcpDialer& dialer) {
  wire::SubchannelOptions options;
  options.user_agent = "gatehousectl";
  options.backoff = {.first_ms = 100, .max_ms = 1'000};
  options.connection.connect_timeout_ms = dial_ms_ + kHandshakesMs;
  if (options_.keepalive_time.count() > 0) {
    options.connection.keepalive_time_ms = std::max<uint64_t>(to_ms(options_.keepalive_time), 1);
    options.connection.keepalive_timeout_ms = to_ms(options_.keepalive_timeout);
  }
  return std::make_unique<wire::Subchannel>(network_loop(), dialer, network_entropy(), address,
                                            options, this);
}

void Connections::Loop::on_subchannel_state(wire::Subchannel& channel, wire::ChannelState state,
                                            const Status& why) {
  if (state == wire::ChannelState::kReady) {
    for (Endpoint& endpoint : endpoints_) {
      if (endpoint.other.get() == &channel) endpoint.other_way = true;
      if (endpoint.channel.get() == &channel) endpoint.join_probe.reset();
    }
    route_waiting();
    return;
  }
  if (state != wire::ChannelState::kTransientFailure) return;
  for (Endpoint& endpoint : endpoints_) {
    if (endpoint.other.get() == &channel) {
      // A server that wants a certificate speaks TLS, too.
      if (why.message().find("remote error: tls") != std::string::npos) endpoint.other_way = true;
      endpoint.other->drain();
    } else if (endpoint.channel.get() == &channel) {
      if (endpoint.other == nullptr) try_other_way(endpoint);
      endpoint.join_probe = std::make_unique<JoinProbe>(channel, options_.tls, dial_ms_);
    }
  }
}

void Connections::Loop::try_other_way(Endpoint& endpoint) {
  const std::string& why = endpoint.channel->last_error().message();
  for (const std::string_view known : {"certificate", "remote error", "refused", "lookup"}) {
    if (why.find(known) != std::string::npos) return;
  }
  net::TcpDialerOptions dialing{.proxy_variable = net::ProxyVariable::kHttps};
  dialing.timeout_ms = dial_ms_;
  std::string address(without_scheme(endpoint.text));
  if (!endpoint.tls) {
    const auto any =
        make_tls_context({.verify = false}, "h2");  // nothing but the handshake is sent
    if (!any.ok()) return;
    dialing.make_tls = [context = *any, address](const std::string& /*host*/) {
      return start_tls(context, {}, address);
    };
  }
  endpoint.other_dialer = std::make_unique<net::TcpDialer>(network_loop(), std::move(dialing));
  endpoint.other = connect(address, *endpoint.other_dialer);
  endpoint.other->connect_now();
}

std::string Connections::Loop::reason(const Endpoint& endpoint) const {
  const std::string address(without_scheme(endpoint.text));
  if (endpoint.other_way) {
    return endpoint.tls ? address + " speaks no TLS (http://" + address + ")"
                        : address + " speaks TLS (https://" + address + ")";
  }
  if (endpoint.join_probe && !endpoint.join_probe->reason().empty()) {
    return address + " is " + endpoint.join_probe->reason();
  }
  const Status& error = endpoint.channel->last_error();
  return error.ok() ? "dial " + address + ": no answer yet"
                    : explain_tls_error(error.message(), options_.tls);
}

std::string Connections::Loop::reasons() const {
  std::string text;
  for (const Endpoint& endpoint : endpoints_) {
    if (endpoint.channel->state() == wire::ChannelState::kReady) continue;
    text += (text.empty() ? ": " : "; ") + reason(endpoint);
  }
  return text;
}

// For calls that wait as long as it takes: nobody should wait without knowing for what. Each reason
// once.
void Connections::Loop::warn() {
  static std::set<std::string>* const kSaid = new std::set<std::string>;  // the network thread's
  for (const Endpoint& endpoint : endpoints_) {
    if (endpoint.channel->state() == wire::ChannelState::kReady) return;
  }
  for (const Endpoint& endpoint : endpoints_) {
    const std::string why = reason(endpoint);
    if (!kSaid->insert(why).second) continue;
    log_line("warn", "no connection yet; retrying",
             [&](JsonWriter& json) { json.field("endpoint", endpoint.text).field("error", why); });
  }
}

std::optional<size_t> Connections::Loop::choose(const std::vector<size_t>& avoid) {
  const size_t count = endpoints_.size();
  std::optional<size_t> avoided;
  bool others = false;  // that may still be connected
  for (size_t i = 0; i < count; ++i) {
    const size_t at = (turn_ + i) % count;
    const wire::ChannelState state = endpoints_[at].channel->state();
    const bool unwanted = std::find(avoid.begin(), avoid.end(), at) != avoid.end();
    if (state == wire::ChannelState::kReady && !unwanted) {
      turn_ = at + 1;
      return at;
    }
    if (state == wire::ChannelState::kReady) avoided = at;
    if (!unwanted && state != wire::ChannelState::kTransientFailure) others = true;
  }
  return others ? std::nullopt : avoided;
}

void Connections::Loop::route_waiting() {
  for (const auto& [call, running] : calls_) running->route();
}

void Connections::Loop::start(const std::shared_ptr<Call>& call, CallPlan plan) {
  auto running = std::make_unique<Running>(*this, call, std::move(plan));
  running->route();
  calls_.emplace(call.get(), std::move(running));
}

Connections::Loop::Running* Connections::Loop::find(const std::shared_ptr<Call>& call) {
  const auto found = calls_.find(call.get());
  return found == calls_.end() ? nullptr : found->second.get();
}

void Connections::Loop::end(const std::shared_ptr<Call>& call, Status status) {
  const auto found = calls_.find(call.get());
  if (found == calls_.end()) return;
  network_loop().destroy_later(std::move(found->second));  // it may be the caller
  calls_.erase(found);
  call->finish(std::move(status));
}

// ---- Connections

Connections::Connections() : loop_(std::make_shared<std::unique_ptr<Loop>>()) {}

Result<std::unique_ptr<Connections>> Connections::open(const ClientOptions& options) {
  std::shared_ptr<const tls::Context> tls;
  const bool needed =
      std::any_of(options.endpoints.begin(), options.endpoints.end(),
                  [&](const std::string& text) { return takes_tls(text, options.tls); });
  if (needed) {
    Result<std::shared_ptr<const tls::Context>> context = make_tls_context(options.tls, "h2");
    GATEHOUSE_RETURN_IF_ERROR(context.status());
    tls = *std::move(context);
  }
  std::unique_ptr<Connections> made(new Connections);
  network_loop().post(
      [slot = made->loop_, options, tls] { *slot = std::make_unique<Loop>(options, tls); });
  return made;
}

Connections::~Connections() {
  network_loop().post([slot = loop_] { slot->reset(); });
}

std::shared_ptr<Call> Connections::start(CallPlan plan) {
  auto call = std::make_shared<Call>();
  network_loop().post([slot = loop_, call, plan = std::move(plan)]() mutable {
    (*slot)->start(call, std::move(plan));
  });
  return call;
}

void Connections::send(const std::shared_ptr<Call>& call, std::string message) {
  network_loop().post([slot = loop_, call, message = std::move(message)]() mutable {
    if (Loop::Running* running = (*slot)->find(call)) running->send(std::move(message));
  });
}

void Connections::half_close(const std::shared_ptr<Call>& call) {
  network_loop().post([slot = loop_, call] {
    if (Loop::Running* running = (*slot)->find(call)) running->half_close();
  });
}

bool Connections::read(const std::shared_ptr<Call>& call, std::string& message) {
  size_t left = 0;
  if (!call->read(message, left)) return false;
  if (left == kReadAhead / 2) {
    network_loop().post([slot = loop_, call] {
      if (Loop::Running* running = (*slot)->find(call)) running->want_more();
    });
  }
  return true;
}

void Connections::end(const std::shared_ptr<Call>& call, Status why) {
  network_loop().post(
      [slot = loop_, call, why = std::move(why)]() mutable { (*slot)->end(call, std::move(why)); });
}

}  // namespace gatehouse::ctl
