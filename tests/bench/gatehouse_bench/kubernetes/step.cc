#include "tests/bench/gatehouse_bench/kubernetes/step.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <random>

#include "common/env/entropy.h"
#include "common/loop/event_loop.h"
#include "common/net/tcp_dialer.h"
#include "common/rpc/subchannel.h"
#include "tests/bench/gatehouse_bench/cpu_time.h"
#include "tests/bench/gatehouse_bench/load_session.h"
#include "tests/bench/gatehouse_bench/measure.h"

namespace gatehouse::bench::kubernetes {
namespace {

constexpr uint64_t kSecondUs = 1'000'000;
constexpr uint64_t kWritesPerEvent = 10;
constexpr uint64_t kListIntervalUs = kSecondUs;
constexpr uint64_t kResponseLimitMs = 30'000;
constexpr size_t kCreatedAtOnce = 128;

class ControlPlane {
 public:
  ControlPlane(const Options& options, const TargetOptions& target,
               const net::TcpDialerOptions& dialing, Step& step, Progress& progress)
      : options_(options),
        target_(target),
        step_(step),
        progress_(progress),
        dialer_(loop_, dialing) {
    rpc::SubchannelOptions channel;
    channel.connection.make_http2 = [](http::SessionHost& host) {
      return std::make_unique<LoadSession>(host);
    };
    for (const std::string& endpoint : target.endpoints()) {
      servers_.emplace_back(loop_,
                            channels_.emplace_back(loop_, dialer_, entropy_, endpoint, channel),
                            options, step.counts);
    }
  }

  Status prepare() {
    GATEHOUSE_RETURN_IF_ERROR(list_all());
    ApiServer& first = servers_.front();
    bool created = false;
    for (uint64_t object = 0; object < options_.keys.count; ++object) {
      if (first.exists(object)) continue;
      first.update(object, 0);
      created = true;
      if (first.calls_in_flight() < kCreatedAtOnce) continue;
      GATEHOUSE_RETURN_IF_ERROR(wait_for_responses());
      progress_.tick(seconds_since(created_us_), 0, object);
    }
    GATEHOUSE_RETURN_IF_ERROR(wait_for_responses());
    if (created) GATEHOUSE_RETURN_IF_ERROR(list_all());
    for (ApiServer& server : servers_) server.watch();
    return wait_for("the watches to start",
                    [this] { return std::ranges::all_of(servers_, &ApiServer::watching); });
  }

  Status run() {
    Counts& counts = step_.counts;
    began_us_ = loop_.now_us();
    counts.measured_from_us = began_us_ + options_.warm_up_ms * 1000;
    send_until(counts.measured_from_us);
    const Result<uint64_t> cpu_before = process_cpu_us(target_.pids);
    if (!cpu_before.ok()) return cpu_before.status();
    const uint64_t own_before = own_cpu_us();
    send_until(counts.measured_from_us + options_.duration_ms * 1000);
    counts.error = wait_for("every response, and each event once per endpoint", [&] {
      return in_flight() == 0 && counts.events.count() == counts.writes.count() * servers_.size();
    });
    const Result<uint64_t> cpu_after = process_cpu_us(target_.pids);
    if (!cpu_after.ok()) return cpu_after.status();
    step_.server_cpu_us = *cpu_after - *cpu_before;
    step_.own_cpu_us = own_cpu_us() - own_before;
    return {};
  }

 private:
  // Calls `done` every millisecond until it returns true or a request has failed.
  void run_until(const std::function<bool()>& done) {
    env::Timer timer(loop_,
                     [&] { !step_.counts.error.ok() || done() ? loop_.stop() : timer.arm(1); });
    timer.arm(0);
    loop_.run();
  }

  Status wait_for(const std::string& what, const std::function<bool()>& condition) {
    const uint64_t deadline_ms = loop_.now_ms() + kResponseLimitMs;
    run_until([&] { return condition() || loop_.now_ms() > deadline_ms; });
    GATEHOUSE_RETURN_IF_ERROR(step_.counts.error);
    return condition() ? Status() : unavailable("timed out waiting for " + what);
  }

  Status wait_for_responses() {
    return wait_for("responses", [this] { return in_flight() == 0; });
  }

  Status list_all() {
    for (uint64_t resource = 0; resource < kResources; ++resource) {
      for (ApiServer& server : servers_) server.list(resource);
      GATEHOUSE_RETURN_IF_ERROR(wait_for_responses());
    }
    return {};
  }

  void send_until(uint64_t end_us) {
    run_until([&] {
      // Half a second of writes is ten times the limit. Going on would only delay the next step.
      step_.overloaded |= in_flight() > step_.rate / 2 + kCreatedAtOnce;
      if (step_.overloaded) return true;
      const uint64_t now_us = std::min(loop_.now_us(), end_us);
      send_due(now_us - began_us_);
      progress_.tick(seconds_since(began_us_),
                     static_cast<double>(options_.warm_up_ms + options_.duration_ms) / 1000,
                     writes_);
      return now_us == end_us;
    });
  }

  void send_due(uint64_t elapsed_us) {
    for (; writes_ * kSecondUs / step_.rate < elapsed_us; ++writes_) {
      const uint64_t due_us = began_us_ + writes_ * kSecondUs / step_.rate;
      ApiServer& server = servers_[writes_ % servers_.size()];
      if (writes_ % kWritesPerEvent == 0) {
        server.record_event(random_() ^ began_us_, due_us);
      } else {
        server.update(random_() % options_.keys.count, due_us);
      }
    }
    for (; lists_ * kListIntervalUs < elapsed_us; ++lists_) {
      servers_[lists_ % servers_.size()].list(lists_ % kResources);
    }
    if (compactions_ * options_.compaction_interval_ms * 1000 < elapsed_us) {
      ++compactions_;
      servers_.front().compact();
    }
  }

  size_t in_flight() const {
    size_t calls = 0;
    for (const ApiServer& server : servers_) calls += server.calls_in_flight();
    return calls;
  }

  double seconds_since(uint64_t time_us) const {
    return static_cast<double>(loop_.now_us() - time_us) / kSecondUs;
  }

  const Options& options_;
  const TargetOptions& target_;
  Step& step_;
  Progress& progress_;
  loop::EventLoop loop_;
  net::TcpDialer dialer_;
  env::SystemEntropy entropy_;
  std::deque<rpc::Subchannel> channels_;
  std::deque<ApiServer> servers_;
  std::mt19937_64 random_{options_.seed};
  const uint64_t created_us_ = loop_.now_us();
  uint64_t began_us_ = 0;
  uint64_t writes_ = 0;
  uint64_t lists_ = 0;
  uint64_t compactions_ = 0;
};

}  // namespace

Result<Step> run_step(const Options& options, const TargetOptions& target, uint64_t rate,
                      Progress& progress) {
  const Result<net::TcpDialerOptions> dialing = grpc_dialing(options, target.endpoints().front());
  if (!dialing.ok()) return dialing.status();
  Step step{.rate = rate};
  ControlPlane plane(options, target, *dialing, step, progress);
  GATEHOUSE_RETURN_IF_ERROR(plane.prepare());
  GATEHOUSE_RETURN_IF_ERROR(plane.run());
  return step;
}

}  // namespace gatehouse::bench::kubernetes
