// The state of a Subchannel, shared by subchannel.cc and subchannel_suspension.cc.
#pragma once

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/rpc/call_list.h"
#include "common/rpc/http_call.h"
#include "common/rpc/subchannel.h"

namespace gatehouse::rpc {

class Subchannel::Impl final : public HttpCall::Owner,
                               public httpio::ClientConnection::Listener,
                               public CallTarget,
                               private env::TurnEndHook {
 public:
  Impl(Subchannel& self, env::Executor& executor, net::Dialer& dialer, env::Entropy& entropy,
       std::string address, SubchannelOptions options, Subchannel::Listener* listener);
  ~Impl() override;

  std::unique_ptr<ClientCall> start_verified(std::string_view path, const CallOptions& options,
                                             ClientHandler& handler, Traffic traffic);
  CallTarget& target(Traffic traffic) {
    return targets_[(traffic.lasting ? 2U : 0U) + (traffic.urgent ? 1U : 0U)];
  }
  void open_bypass();
  void close_bypass();
  bool has_bypass() const {
    return std::ranges::any_of(connections_,
                               [](const Connection& each) { return each.bypass && each.verified; });
  }
  bool accepts_calls() const {
    return std::ranges::any_of(connections_, [](const Connection& each) {
      return each.verified && !each.given_up &&
             each.link->state() == httpio::ClientConnection::State::kReady;
    });
  }
  // The target of Subchannel::unverified().
  std::unique_ptr<ClientCall> start(std::string_view path, const CallOptions& options,
                                    ClientHandler& handler) override;
  bool has_unverified() const {
    return std::ranges::any_of(connections_, [](const Connection& each) {
      return each.was_ready && !each.given_up && !each.verified;
    });
  }
  void admit();
  void refuse_unverified(const Status& why);
  void fail_waiting(const Status& why);
  void connect_now();
  void drain();
  size_t suspend_silent(uint64_t since_ms, const Status& why, const Keep& keep);
  bool has_suspended() const { return std::ranges::any_of(connections_, &Connection::suspended); }
  uint64_t now_ms() const { return executor_.now_ms(); }
  uint64_t round_trip_ms() const {
    uint64_t least = UINT64_MAX;
    for (const Connection& each : connections_) least = std::min(least, each.link->round_trip_ms());
    return least;
  }
  bool uploading() const override {
    return std::any_of(connections_.begin(), connections_.end(),
                       [](const Connection& each) { return each.link->uploading(); });
  }

  ChannelState state() const { return state_; }
  const Status& last_error() const { return last_error_; }
  const std::string& address() const { return address_; }
  size_t calls_in_flight() const { return open_.size(); }
  size_t calls_waiting() const { return waiting_.size() + waiting_lasting_.size(); }
  size_t connections() const { return connections_.size(); }

 private:
  struct Connection {
    std::unique_ptr<httpio::ClientConnection> link;
    bool was_ready = false;
    bool verified = false;
    bool given_up = false;  // canceled, draining or lost, and already handled
    bool reserved = false;  // closed to lasting calls
    bool bypass = false;
    uint64_t ready_at_ms = 0;
    std::unique_ptr<env::Timer> silence;  // see suspend_silent()
    std::optional<uint64_t> pinged_ms;

    bool suspended() const { return silence != nullptr; }
  };
  struct Target final : CallTarget {
    Target(Impl& the_owner, Traffic the_traffic) : owner(the_owner), traffic(the_traffic) {}
    std::unique_ptr<ClientCall> start(std::string_view path, const CallOptions& options,
                                      ClientHandler& handler) override {
      return owner.start_verified(path, options, handler, traffic);
    }
    Impl& owner;
    const Traffic traffic;
  };

  // HttpCall::Owner
  void on_call_over(HttpCall& call) override;
  std::string waiting_for() const override;
  bool going() const override { return going_; }
  // httpio::ClientConnection::Listener
  void on_connection_state(httpio::ClientConnection& link,
                           httpio::ClientConnection::State state) override;
  void on_can_open(httpio::ClientConnection& link) override;
  // env::TurnEndHook
  void on_turn_end() override;

  bool try_open(HttpCall& call, std::string_view path, const Metadata& metadata,
                bool verified = true, bool bypass = false);
  void open_waiting();
  void connect_for_waiting();
  void connect();
  void retry();
  void give_up(Connection& connection);
  void check_suspended(Connection& connection, uint64_t since_ms, const Status& why, Keep& keep);
  std::vector<Connection>::iterator find(const httpio::ClientConnection& link);
  Status unreachable() const;
  size_t count(httpio::ClientConnection::State state) const;
  size_t usable() const;  // connections that take calls, now or soon
  bool has_reserved() const;
  void update_state();
  void install(ChannelState state);

  Subchannel& self_;
  env::Executor& executor_;
  net::Dialer& dialer_;
  env::Entropy& entropy_;
  const std::string address_;
  const SubchannelOptions options_;
  Subchannel::Listener* const listener_;

  ChannelState state_ = ChannelState::kIdle;
  ChannelState told_ = ChannelState::kIdle;
  Status last_error_;
  bool wanted_ = false;  // stays connected from the first use on
  bool going_ = false;
  bool failing_ = false;        // the last attempt to connect failed
  uint64_t attempt_at_ms_ = 0;  // when it began
  bool quick_loss_ = false;     // the last connection that was ready was so only for a moment
  // Of new connections. It doubles when the peer complains, and never shrinks.
  uint64_t keepalive_time_ms_ = options_.connection.keepalive_time_ms;
  Backoff backoff_;
  env::Timer backoff_timer_;  // armed: no new connection before it fires
  std::vector<Connection> connections_;
  CallList waiting_;
  CallList waiting_lasting_;
  CallList open_;
  std::array<Target, 4> targets_{Target(*this, {false, false}), Target(*this, {false, true}),
                                 Target(*this, {true, false}), Target(*this, {true, true})};
  http::RequestHead head_;  // of the next call, kept for its room
};

}  // namespace gatehouse::rpc
