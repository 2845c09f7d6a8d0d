// Upgrader: replaces this process with a new one. See channel.h for the protocol.
//
//   kIdle ── start() ──> kStarting ── ready ──> kCommitted ── serving ──> kReplaced
//     ^                      │                      │
//     └──────────────────────┴──────────────────────┘ it fails, exits or times out, and is killed
//
// This process accepts clients until kReplaced, so a failed upgrade does not affect them.
//
// Thread: the main loop's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/log/log.h"
#include "common/loop/acceptor.h"
#include "common/loop/event_loop.h"
#include "common/metrics/metrics.h"
#include "proxy/upgrade/predecessor.h"
#include "proxy/upgrade/successor.h"

namespace gatehouse::upgrade {

class Upgrader {
 public:
  class Host {
   public:
    // What this process needs in order to serve fully but does not have, as noun phrases.
    virtual std::set<std::string> lacking() = 0;
    // For Predecessor::logins().
    virtual std::string logins() = 0;
    // Stops the work that only one process may do, and returns its state.
    virtual std::string suspend_duties() = 0;
    virtual void resume_duties(const std::string& state) = 0;
    virtual void on_replaced(pid_t successor) = 0;
    // After on_replaced().
    virtual void on_successor_crashed() = 0;

   protected:
    ~Host() = default;
  };

  // All references must outlive it.
  Upgrader(loop::EventLoop& loop, Host& host, const Inheritance& inheritance, uint64_t timeout_ms,
           metrics::Registry& registry, log::Logger logger);

  // Accepts requests from now on, including those of `gatehouse-proxy upgrade`.
  void open();
  // Abandons an upgrade in progress and refuses further ones.
  void close();
  // The outcome is logged, and sent to `requester` if there is one.
  void start(std::optional<Channel> requester = std::nullopt);

 private:
  enum class State : uint8_t { kClosed, kIdle, kStarting, kCommitted, kReplaced };

  // Upgrades are rare and short, so one timer watches the channel, the child and the deadline.
  static constexpr uint64_t kPollMs = 10;

  bool in_progress() const { return state_ == State::kStarting || state_ == State::kCommitted; }
  Status check_can_start() const;
  void on_request(UniqueFd connection);
  void poll();
  void poll_upgrade();
  void on_message(const Message& message);
  void report_progress(const std::string& text);
  void finish();
  void fail(const std::string& why);

  loop::EventLoop& loop_;
  Host& host_;
  const Inheritance& inheritance_;
  const uint64_t timeout_ms_;
  const metrics::Counter failures_;
  const log::Logger logger_;
  State state_ = State::kClosed;
  std::unique_ptr<loop::Acceptor> control_;
  std::optional<Channel> requester_;
  std::optional<Successor> successor_;
  uint64_t deadline_ms_ = 0;
  std::string progress_;       // the successor's last report
  std::string duties_;         // in kCommitted
  std::vector<pid_t> killed_;  // not reaped yet
  env::Timer timer_{loop_, [this] { poll(); }};
};

}  // namespace gatehouse::upgrade
