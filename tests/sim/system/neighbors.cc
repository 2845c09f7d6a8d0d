#include "tests/sim/system/neighbors.h"

#include <utility>

#include "common/base/client_memory.h"

namespace gatehouse::system_sim {
namespace {

// By Neighbor::Load and Neighbor::Temper.
constexpr const char* kLoadNames[] = {"puts", "lists", "transactions", "logins"};
constexpr const char* kTemperNames[] = {"patient", "retrying", "canceling"};

constexpr const char* kWaitsMetric = "gatehouse_proxy_queue_wait_seconds_count";
constexpr const char* kWaitingMetric = "gatehouse_proxy_queue_waiting_calls";

std::string seeds_count(const char* load) { return std::string("neighbor/") + load + ": seeds"; }
std::string waits_count(const char* load) {
  return std::string("neighbor/") + load + ": calls that waited";
}

}  // namespace

Neighbor::Habits Neighborhood::choose_habits(Kernel& kernel) {
  return {.load = static_cast<Neighbor::Load>(kernel.entropy().below(std::size(kLoadNames))),
          .temper = static_cast<Neighbor::Temper>(kernel.entropy().below(std::size(kTemperNames))),
          .connections = kernel.one_in(2) ? 1 : kernel.between(2, 16)};
}

std::optional<std::string> Neighborhood::missing_coverage(
    const std::map<std::string, uint64_t>& counts) {
  // In a single seed, a mirror may serve all lists.
  constexpr uint64_t kEnoughSeeds = 4;
  for (const char* load : kLoadNames) {
    const auto seeds = counts.find(seeds_count(load));
    if (seeds == counts.end() || seeds->second < kEnoughSeeds) continue;
    if (counts.at(waits_count(load)) == 0) {
      return std::string("no call waited in the queue beside a neighbor's ") + load;
    }
  }
  return std::nullopt;
}

Neighborhood::Neighborhood(Deployment& deployment, const Neighbor::Habits& habits)
    : deployment_(deployment),
      world_(deployment.world()),
      kernel_(world_.kernel),
      proxy_(world_.proxies.front()),
      habits_(habits),
      link_bytes_per_ms_(kernel_.between(1000, 4000)),
      counted_waits_(static_cast<uint64_t>(proxy_.metric_sum(kWaitsMetric))),
      audit_(world_, proxy_.host()) {
  kernel_.count(seeds_count(kLoadNames[static_cast<size_t>(habits.load)]));
  const size_t value_bytes = kernel_.between(1, 24) << 10;
  for (size_t i = 0; i < kNeighborKeys; ++i) {
    deployment.put(kNeighborPrefix + std::to_string(i), std::string(value_bytes, 'n'));
  }
  kernel_.note("neighbor starts", proxy_.host());
  kernel_.sockets().limit_rate(proxy_.host(), link_bytes_per_ms_);
  neighbor_.emplace(world_, proxy_.host(), audit_, habits);
  hasty_writer_.emplace(world_, proxy_.host(), audit_);
}

std::string Neighborhood::describe() const {
  return std::string(kTemperNames[static_cast<size_t>(habits_.temper)]) + " neighbor with " +
         kLoadNames[static_cast<size_t>(habits_.load)] + " on " +
         std::to_string(habits_.connections) + " connections at " +
         std::to_string(link_bytes_per_ms_) + " kB/s";
}

Bounds Neighborhood::widen(const Bounds& bounds) const {
  constexpr uint64_t kFirstBurstBytes = uint64_t{1} << 20;
  const uint64_t transfer_ms = kFirstBurstBytes / link_bytes_per_ms_;
  return {bounds.write_ms + transfer_ms, bounds.read_ms + transfer_ms};
}

void Neighborhood::run_without_faults() {
  constexpr uint64_t kRetransmissionMs = 200;
  world_.bounds = widen(kDiskFaultBounds);
  const bool lossy = kernel_.one_in(2);
  // This outlasts a lease.
  const uint64_t end_ms = kernel_.now_ms() + 6000;
  while (kernel_.now_ms() < end_ms && !kernel_.failure()) {
    deployment_.wait(kernel_.between(kRetransmissionMs, 3 * kRetransmissionMs));
    if (!lossy) continue;
    for (const MemberHost& member : world_.members) {
      kernel_.sockets().stall_any_connection(proxy_.host(), member.host(), kRetransmissionMs);
    }
  }
  count_waits();
  audit_.on_faults();
}

void Neighborhood::finish() {
  const uint64_t since_ms = kernel_.now_ms();
  deployment_.require("the neighbor to be served", [&] { return neighbor_->recovered(since_ms); });
  deployment_.require("the hasty writer to be served",
                      [&] { return hasty_writer_->recovered(since_ms); });
  kernel_.note("neighbor stops", proxy_.host());
  neighbor_->dismiss();
  hasty_writer_->dismiss();
  deployment_.require("all calls of the neighbor to end",
                      [&] { return neighbor_->idle() && hasty_writer_->idle(); });
  deployment_.require("the gauge of waiting calls to return to 0",
                      [&] { return proxy_.metric_sum(kWaitingMetric) == 0; });
  // All simulated hosts share this account. Open streams may keep optional memory.
  deployment_.require("the memory for clients to be released", [] {
    return client_memory::held_bytes() == client_memory::optional_bytes();
  });
  if (kernel_.failure()) return;
  count_waits();
  audit_.check_history();
}

// If the proxy has restarted, this counts too few.
void Neighborhood::count_waits() {
  const auto waits = static_cast<uint64_t>(proxy_.metric_sum(kWaitsMetric));
  const uint64_t before = std::exchange(counted_waits_, waits);
  kernel_.count(waits_count(kLoadNames[static_cast<size_t>(habits_.load)]),
                waits >= before ? waits - before : waits);
}

}  // namespace gatehouse::system_sim
