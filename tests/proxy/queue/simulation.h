// Clients, proxies and one simulated member, on virtual time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "proxy/queue/fair_queue.h"

namespace gatehouse::queue::testing {

inline constexpr uint64_t kMs = 1000;
inline constexpr uint64_t kSecond = 1000 * kMs;
inline constexpr uint64_t kNever = UINT64_MAX;

struct Application {
  Demand demand;
  uint64_t cost_us = 100;  // of the member's capacity
  size_t response_bytes = 100;
  bool skips_sync = false;  // as a serializable read does, or a write that is refused
  Ending ending = Ending::kAnswered;
  bool streams = false;      // parts of the response arrive all the time
  size_t concurrency = 0;    // calls that it keeps open
  uint64_t interval_us = 0;  // or the time between calls, whatever became of them
  size_t max_calls = SIZE_MAX;
  size_t connections = 1;
  size_t proxies = 1;  // 0: it connects directly
  size_t first_proxy = 0;
  uint64_t timeout_us = kNever;
  bool hides_timeout = false;  // as a REST client does
  int retries = 0;
  uint64_t from_us = 0;
  uint64_t until_us = kNever;

  struct Success {
    uint64_t at_us;
    uint64_t took_us;
  };
  std::vector<Success> successes = {};  // NOLINT(readability-redundant-member-init): optional
  size_t started = 0;
  size_t failures = 0;

  size_t successes_in(uint64_t from, uint64_t until) const {
    return std::ranges::count_if(
        successes, [&](const Success& each) { return each.at_us >= from && each.at_us < until; });
  }
  uint64_t latency_us(double quantile, uint64_t from = 0) const {
    std::vector<uint64_t> took;
    for (const Success& each : successes) {
      if (each.at_us - each.took_us >= from) took.push_back(each.took_us);
    }
    std::ranges::sort(took);
    return took.empty()
               ? kNever
               : took[static_cast<size_t>(quantile * static_cast<double>(took.size() - 1))];
  }
};

// The member serves calls in order of arrival, also abandoned ones, on `cores` cores. It then waits
// for a sync of its disk, which serves all calls that are ready when it begins.
class Simulation {
 public:
  uint64_t round_trip_us = 200;
  size_t cores = 1;
  uint64_t sync_us = 0;
  // A call that is not alone waits for so many more syncs: those of the followers and the backend.
  uint64_t more_syncs = 0;
  uint64_t stall_from_us = 0;
  uint64_t stall_until_us = 0;
  bool probes = false;  // the proxies learn once a second how long a call waits for a core
  size_t peak_at_member = 0;

  Application& add(Application application) {
    return applications_.emplace_back(std::move(application));
  }

  void run(uint64_t until_us) {
    core_free_us_.assign(cores, 0);
    for (Application& each : applications_) {
      while (proxies_.size() < each.first_proxy + each.proxies)
        proxies_.emplace_back().set_round_trip(round_trip_us / kMs * kMs);
      at(each.from_us, [this, &each] {
        for (size_t i = 0; i < each.concurrency; ++i) start(each, each.retries);
        if (each.interval_us != 0) tick(each);
      });
    }
    poll();
    while (events_.begin()->first <= until_us) {
      auto event = events_.extract(events_.begin());
      now_us_ = event.key();
      event.mapped()();
    }
  }

 private:
  struct Call : Ticket {
    Application* application = nullptr;
    FairQueue* proxy = nullptr;
    uint64_t began_us = 0;
    size_t connection = 0;
    std::string client;
    int retries = 0;
    bool ended = false;
  };

  void at(uint64_t when_us, std::function<void()> event) {
    events_.emplace(when_us, std::move(event));
  }

  void tick(Application& application) {
    if (now_us_ >= application.until_us) return;
    start(application, application.retries);
    at(now_us_ + application.interval_us, [this, &application] { tick(application); });
  }

  void poll() {
    const uint64_t probe_delay_us = std::max(std::ranges::min(core_free_us_), now_us_) - now_us_;
    for (FairQueue& proxy : proxies_) {
      if (probes && now_us_ % kSecond == 0) proxy.set_probe_delay(probe_delay_us);
      release(proxy);
    }
    at(now_us_ + FairQueue::kPollMs * kMs, [this] { poll(); });
  }

  void release(FairQueue& proxy) {
    while (Ticket* const ticket = proxy.next(now_us_)) send(static_cast<Call&>(*ticket));
  }

  void start(Application& application, int retries, size_t connection = SIZE_MAX) {
    if (now_us_ >= application.until_us || application.started == application.max_calls) return;
    if (connection == SIZE_MAX) connection = application.started % application.connections;
    ++application.started;
    Call& call = calls_.emplace_back();
    call.application = &application;
    call.began_us = now_us_;
    call.retries = retries;
    call.connection = connection;
    const uint64_t deadline_us =
        application.timeout_us == kNever ? kNever : now_us_ + application.timeout_us;
    if (deadline_us != kNever) at(deadline_us, [this, &call] { end(call, Ending::kAbandoned); });
    if (application.proxies == 0) return send(call);
    call.proxy = &proxies_[application.first_proxy + connection % application.proxies];
    call.client = std::to_string(application.cost_us) + ":" +
                  std::to_string(application.interval_us) + ":" + std::to_string(connection);
    const uint64_t known_us = application.hides_timeout ? kNever : deadline_us;
    if (call.proxy->enter(call, application.demand, call.client, known_us, now_us_)) send(call);
  }

  void send(Call& call) {
    peak_at_member = std::max(peak_at_member, ++at_member_);
    const uint64_t cost_us = call.application->cost_us;
    uint64_t& core = *std::ranges::min_element(core_free_us_);
    core = std::max(core, now_us_ + round_trip_us / 2) + cost_us / 2 + random_() % (cost_us + 1);
    uint64_t done_us = core;
    if (sync_us != 0 && !call.application->skips_sync) {
      done_us = (core / sync_us + 2 + (at_member_ > 1 ? more_syncs : 0)) * sync_us;
    }
    if (done_us >= stall_from_us) done_us = std::max(done_us, stall_until_us);
    for (uint64_t us = now_us_; call.application->streams && us < done_us; us += 200 * kMs) {
      at(us, [this, &call] { FairQueue::on_progress(call, now_us_); });
    }
    at(done_us + round_trip_us / 2, [this, &call] {
      --at_member_;
      end(call, call.application->ending);
    });
  }

  void end(Call& call, Ending ending) {
    if (std::exchange(call.ended, true)) return;
    Application& application = *call.application;
    FairQueue::end(call, ending, application.response_bytes, now_us_);
    if (call.proxy != nullptr) release(*call.proxy);
    const bool failed = ending != Ending::kAnswered;
    failed ? static_cast<void>(++application.failures)
           : application.successes.push_back({now_us_, now_us_ - call.began_us});
    if (failed && call.retries > 0) return start(application, call.retries - 1, call.connection);
    if (application.concurrency > 0) start(application, application.retries, call.connection);
  }

  std::deque<Application> applications_;
  std::deque<Call> calls_;
  std::deque<FairQueue> proxies_;
  std::multimap<uint64_t, std::function<void()>> events_;
  std::vector<uint64_t> core_free_us_;
  size_t at_member_ = 0;
  uint64_t now_us_ = 0;
  std::minstd_rand random_{1};  // NOLINT(bugprone-random-generator-seed): every run is the same
};

}  // namespace gatehouse::queue::testing
