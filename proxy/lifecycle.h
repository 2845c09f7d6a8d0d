// Lifecycle: how a proxy starts serving, hands over to a new process, and stops.
//
//   kServing ── upgrade, or stop() with systemd's sockets ──> kRetiring
//       │                                                         │ the grace period ends
//       └───── stop() ──> kDraining <─────────────────────────────┘
//
// A retiring process accepts no connections but serves the open ones normally, asking each client
// to reconnect. If it has many streams, it ends them in waves (waves.h). A draining process ends the
// rest, closes idle connections and finishes the calls in flight. Neither holds a port or a lock, so
// the next process never waits for it.
//
// A restart has no waves: a service manager starts the next process only when this one has exited,
// so they would prolong the outage, and all clients would still return together.
//
// Thread: the main loop's. It stops that loop when nothing is left to do.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "common/env/watchdog.h"
#include "common/loop/loop_threads.h"
#include "proxy/entrances.h"
#include "proxy/host/agent.h"
#include "proxy/upgrade/upgrader.h"

namespace gatehouse::proxy {

class Lifecycle final : private upgrade::Upgrader::Host {
 public:
  // Everything outlives the Lifecycle.
  struct Parts {
    loop::EventLoop& loop;
    loop::LoopThreads& threads;
    Entrances::RouterOn router_on;
    Entrances& entrances;
    const Routes& routes;
    Process& process;
    agent::Store& declarations;
    upgrade::Inheritance& inheritance;
    agent::Agent* agent;  // on the first loop; null without --endpoints
  };

  Lifecycle(Parts parts, const Options& options);

  // Opens the listeners with `listen`. In an upgrade, it blocks until the mirrors are loaded and
  // the old process has agreed. Then call serve(), or stop() after a failure, and run the loop.
  Status prepare(const std::function<Status()>& listen);
  // Registers the host's services and starts to answer DNS queries. Reports that the proxy is ready
  // once it resolves names, or after a few seconds if it cannot.
  void serve();
  void start_upgrade() { upgrader_.start(); }
  void stop();

 private:
  enum class State : uint8_t { kServing, kRetiring, kDraining };

  // upgrade::Upgrader::Host
  std::set<std::string> lacking() override;
  std::string logins() override;
  std::string suspend_duties() override;
  void resume_duties(const std::string& state) override;
  void on_replaced(pid_t successor) override;
  void on_successor_crashed() override { drain(0); }

  void adopt_logins(const std::string& text);
  void await_dns();
  void begin_duties(const std::string& state);
  void declare(agent::Declared all);
  void change_service(agent::ServiceChange change);
  void follow_declarations();
  void reload_declarations();
  void release();
  void retire(uint64_t grace_ms, uint64_t then_drain_ms);
  void next_wave();
  void drain(uint64_t deadline_ms);
  void notify(const std::string& state) const;
  void log_notify_failure(const Status& status) const;
  // The loop stops once every callback from here has been called, on any thread.
  std::function<void()> pending_step();
  // On the first loop. May be null.
  dns::Server* dns_server() const { return parts_.agent ? parts_.agent->dns() : nullptr; }
  Router& router(size_t loop) const { return parts_.router_on(parts_.threads[loop]); }

  const Parts parts_;
  const uint64_t drain_timeout_ms_;
  upgrade::Upgrader upgrader_;
  State state_ = State::kServing;
  bool owns_service_ = false;  // the service manager takes this process for the main one
  bool on_duty_ = false;       // it maintains the host's services and templates
  std::string inherited_duties_;
  size_t pending_steps_ = 0;
  size_t waves_before_drain_ = 0;
  uint64_t drain_after_grace_ms_ = 0;
  uint64_t overlap_until_ms_ = 0;
  uint64_t ready_by_ms_ = 0;
  env::Timer ready_timer_{parts_.loop, [this] { await_dns(); }};
  env::Timer grace_timer_{parts_.loop, [this] { next_wave(); }};
  env::Timer reload_timer_{parts_.loop, [this] { reload_declarations(); }};
  std::optional<env::Watchdog> watchdog_;
};

}  // namespace gatehouse::proxy
