#include "proxy/lifecycle.h"

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>
#include <vector>

#include "common/env/service.h"
#include "etcd/errors.h"

namespace gatehouse::proxy {
namespace {

// Before a restart with systemd's sockets. New clients wait in the backlog meanwhile.
constexpr uint64_t kRestartGraceMs = 250;
// After an upgrade's grace period, for the final status of the streams to reach their clients.
constexpr uint64_t kFinalDrainMs = 1000;
constexpr uint64_t kReloadMs = 500;
// Units that need names start after the proxy, but a missing cluster must not block the boot.
constexpr uint64_t kAwaitDnsMs = 10'000;
constexpr uint64_t kAwaitDnsPollMs = 20;

// The old and the new process compare these texts, so they must not change between releases.
void add_lacking(const Shared& route, upstream::Upstream& members, std::set<std::string>& lacking) {
  const std::string suffix = route.name.empty() ? "" : " of route " + route.name;
  if (!members.usable()) lacking.insert("a healthy member" + suffix);
  // A process that has reloaded a wrong password keeps using its token. A new process has none.
  const bool has_token = route.account && !route.account->token().empty();
  if (!members.check_account() && !has_token) {
    lacking.insert("the members to accept --user" + suffix);
  }
  const auto mirrors = route.mirrors.list();
  for (const auto& mirror : *mirrors) {
    if (mirror->automatic() || mirror->serving(/*authenticated=*/true)) continue;
    const std::string name = "mirror \"" + mirror->prefix() + '"' + suffix;
    lacking.insert(name);
    if (route.mirror_copies && mirror->condition().contents != mirror::Contents::kSaved) {
      lacking.insert("the disk copy of " + name);
    }
  }
}

}  // namespace

Lifecycle::Lifecycle(Parts parts, const Options& options)
    : parts_(std::move(parts)),
      drain_timeout_ms_(static_cast<uint64_t>(options.drain_timeout.count())),
      upgrader_(parts_.loop, *this, parts_.inheritance,
                static_cast<uint64_t>(options.upgrade_timeout.count()), parts_.process.registry,
                parts_.process.logger) {}

Status Lifecycle::prepare(const std::function<Status()>& listen) {
  std::optional<upgrade::Predecessor>& predecessor = parts_.inheritance.predecessor;
  if (predecessor) GATEHOUSE_RETURN_IF_ERROR(predecessor->catch_up([this] { return lacking(); }));
  GATEHOUSE_RETURN_IF_ERROR(listen());
  GATEHOUSE_RETURN_IF_ERROR(parts_.inheritance.sockets.check_all_claimed());
  if (!predecessor) return Status();
  const Result<std::string> duties = predecessor->take_over();
  if (duties.ok()) inherited_duties_ = *duties;
  adopt_logins(predecessor->logins());
  return duties.status();
}

void Lifecycle::serve() {
  parts_.inheritance.sockets.take_over();
  begin_duties(inherited_duties_);
  parts_.declarations.open(std::bind_front(&Lifecycle::declare, this),
                           std::bind_front(&Lifecycle::change_service, this));
  upgrader_.open();
  owns_service_ = true;
  if (parts_.inheritance.predecessor) {
    parts_.inheritance.predecessor->report_serving();
    follow_declarations();
  } else {
    ready_by_ms_ = parts_.loop.now_ms() + kAwaitDnsMs;
    await_dns();
  }
  // Until it has received the report above, the old process may kill this one.
  parts_.threads[0].post([this] {
    if (dns::Server* const server = dns_server()) server->serve();
  });
  const std::vector<loop::EventLoop*> loops = parts_.threads.loops();
  watchdog_.emplace(parts_.loop, std::vector<env::Executor*>(loops.begin(), loops.end()),
                    [this](const Status& status) { log_notify_failure(status); });
}

void Lifecycle::await_dns() {
  if (state_ != State::kServing) return;
  Status resolves;
  parts_.threads.run_on(0, [&] {
    if (dns::Server* const server = dns_server()) resolves = server->readiness();
  });
  if (!resolves.ok()) {
    if (parts_.loop.now_ms() < ready_by_ms_) return ready_timer_.arm(kAwaitDnsPollMs);
    LOG_WARN(parts_.process.logger,
             "reporting readiness although DNS queries fail: " + resolves.message());
  }
  notify("READY=1");
}

std::set<std::string> Lifecycle::lacking() {
  std::set<std::string> items;
  parts_.threads.run_on(0, [&] {
    for (size_t i = 0; i < parts_.routes.size(); ++i) {
      add_lacking(*parts_.routes[i], router(0).members(i), items);
    }
  });
  return items;
}

std::string Lifecycle::logins() {
  std::ostringstream text;
  for (const auto& route : parts_.routes) {
    for (const auto& [token, user] : route->usage.logins.all()) {
      text << std::quoted(route->name) << std::quoted(token) << std::quoted(user);
    }
  }
  return text.str();
}

void Lifecycle::adopt_logins(const std::string& text) {
  std::istringstream words(text);
  for (std::string name, token, user;
       words >> std::quoted(name) >> std::quoted(token) >> std::quoted(user);) {
    for (const auto& route : parts_.routes) {
      if (route->name == name) route->usage.logins.add(token, user);
    }
  }
}

std::string Lifecycle::suspend_duties() {
  on_duty_ = false;
  std::string state;
  if (parts_.agent) parts_.threads.run_on(0, [&] { state = parts_.agent->hand_over(); });
  return state;
}

void Lifecycle::begin_duties(const std::string& state) {
  on_duty_ = true;
  if (parts_.agent) parts_.threads[0].post([agent = parts_.agent, state] { agent->begin(state); });
}

void Lifecycle::resume_duties(const std::string& state) {
  begin_duties(state);
  declare(parts_.declarations.all());
}

void Lifecycle::declare(agent::Declared all) {
  if (!on_duty_) return;
  if (parts_.agent == nullptr) {
    if (all == agent::Declared()) return;
    LOG_ERROR(parts_.process.logger,
              "services of this host are not registered: that needs --endpoints",
              {"services", all.services.size()}, {"templates", all.templates.size()});
    return;
  }
  parts_.threads[0].post([agent = parts_.agent, all = std::move(all)] { agent->declare(all); });
}

// Without an agent, there is no API that could make the change.
void Lifecycle::change_service(agent::ServiceChange change) {
  if (!on_duty_ || parts_.agent == nullptr) return;
  parts_.threads[0].post(
      [agent = parts_.agent, change = std::move(change)] { agent->change(change); });
}

// While two processes overlap, either may serve a request that adds or drains a service.
void Lifecycle::follow_declarations() {
  overlap_until_ms_ = parts_.loop.now_ms() + drain_timeout_ms_ + 2 * kFinalDrainMs;
  reload_timer_.arm(kReloadMs);
}

void Lifecycle::reload_declarations() {
  parts_.declarations.reload();
  if (parts_.loop.now_ms() < overlap_until_ms_) reload_timer_.arm(kReloadMs);
}

void Lifecycle::on_replaced(pid_t successor) {
  notify("MAINPID=" + std::to_string(successor));
  owns_service_ = false;
  watchdog_.reset();
  parts_.inheritance.sockets.hand_over();
  follow_declarations();
  release();
  retire(drain_timeout_ms_, std::min(drain_timeout_ms_, kFinalDrainMs));
}

void Lifecycle::stop() {
  if (state_ != State::kServing) return drain(drain_timeout_ms_);
  upgrader_.close();
  notify("STOPPING=1");
  const auto sockets = parts_.inheritance.sockets.in_use();
  const auto activated = [](const loop::ListeningSockets::Entry& socket) {
    return socket.origin == loop::ListeningSockets::Origin::kActivated;
  };
  release();
  if (std::none_of(sockets.begin(), sockets.end(), activated)) return drain(drain_timeout_ms_);
  const uint64_t grace_ms = std::min(kRestartGraceMs, drain_timeout_ms_);
  retire(grace_ms, drain_timeout_ms_ - grace_ms);
}

void Lifecycle::release() {
  on_duty_ = false;
  parts_.threads[0].post([this, done = pending_step()] {
    for (const auto& route : parts_.routes) {
      if (route->mirror_copies) route->mirror_copies->release();
    }
    parts_.agent ? parts_.agent->withdraw(done) : done();
  });
}

void Lifecycle::retire(uint64_t grace_ms, uint64_t then_drain_ms) {
  state_ = State::kRetiring;
  parts_.entrances.retire(pending_step());
  parts_.threads[0].post([this, done = pending_step()] {
    dns_server() == nullptr ? done() : dns_server()->retire(done);
  });
  drain_after_grace_ms_ = then_drain_ms;
  waves_before_drain_ = grace_ms / kWaveIntervalMs;
  grace_timer_.arm(grace_ms % kWaveIntervalMs);
}

void Lifecycle::next_wave() {
  if (state_ != State::kRetiring) return;
  if (waves_before_drain_ == 0) return drain(drain_after_grace_ms_);
  const Wave wave{.later_waves = waves_before_drain_--, .loops = parts_.threads.size()};
  for (size_t i = 0; i < parts_.threads.size(); ++i) {
    parts_.threads[i].post(
        [&each = router(i), wave] { each.end_wave(wave, etcd::errors::kStopped.status()); });
  }
  grace_timer_.arm(kWaveIntervalMs);
}

void Lifecycle::drain(uint64_t deadline_ms) {
  const State before = std::exchange(state_, State::kDraining);
  if (before == State::kDraining) return;
  parts_.process.shutting_down = true;
  parts_.process.health.shut_down();
  for (size_t i = 0; i < parts_.threads.size(); ++i) {
    parts_.threads[i].post([this, i, &each = router(i)] {
      each.end_lasting_calls(etcd::errors::kStopped.status());
      if (i == 0 && dns_server() != nullptr) dns_server()->close();
    });
  }
  if (before == State::kServing) parts_.entrances.retire(pending_step());
  parts_.entrances.drain(deadline_ms);
}

std::function<void()> Lifecycle::pending_step() {
  ++pending_steps_;
  return [this] {
    parts_.loop.post([this] {
      if (--pending_steps_ == 0) parts_.loop.stop();
    });
  };
}

void Lifecycle::notify(const std::string& state) const {
  if (owns_service_) log_notify_failure(env::notify_supervisor(state));
}

void Lifecycle::log_notify_failure(const Status& status) const {
  if (status.ok()) return;
  LOG_WARN(parts_.process.logger, "failed to notify the service manager",
           {"error", status.message()});
}

}  // namespace gatehouse::proxy
