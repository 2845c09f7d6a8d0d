#include "etcd/usage/meter.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {
namespace {

// The port is dropped from `counts` if the name says more.
std::string name_client(std::string_view counted, const FindLocalClient& find, Counts& counts) {
  const size_t mark = counted.find(kConnectionMark);
  if (mark == std::string_view::npos) return std::string(counted);
  const std::string_view host = counted.substr(0, mark);
  const std::string_view connection = counted.substr(mark + 1);
  const std::optional<LocalClient> client = find(connection);
  counts.port_requests = 0;  // the connection is closed, or has a better name
  if (!client) return std::string(host);
  // Where the program is hidden, each connection keeps its row, so that the heavy ones can be traced.
  const size_t colon = connection.rfind(':');
  if (host == "unix")
    return describe(*client, "unix, pid " + std::string(connection.substr(0, colon)));
  return describe(*client, std::string(host).append(":").append(connection.substr(colon + 1)));
}

}  // namespace

static_assert((Meter::kPeriods - 1) * Meter::kPeriodMs == kMaxWindowSeconds * 1000);

void Meter::Shard::count(uint64_t now_ms, const TrafficNames& names, const Counts& counts) {
  const uint64_t number = now_ms / kPeriodMs;
  const MutexLock lock(mutex_);
  Period& period = periods_[number % kPeriods];
  if (std::exchange(period.number, number) != number) {
    for (TrafficTable& table : period.tables) table.clear();
  }
  for (size_t i = 0; i < names.size(); ++i) period.tables[i].add(names[i], counts);
}

std::string_view Meter::Shard::add_watch(const TrafficNames& names) {
  const MutexLock lock(mutex_);
  std::string_view stored;
  for (size_t i = 0; i < names.size(); ++i) {
    auto& [name, count] = find_or_add(watches_[i], names[i].substr(0, kMaxNameBytes));
    ++count;
    stored = name;
  }
  return stored;
}

void Meter::Shard::remove_watch(const TrafficNames& names) {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < names.size(); ++i) {
    const auto found = watches_[i].find(names[i].substr(0, kMaxNameBytes));
    CHECK(found != watches_[i].end());
    if (--found->second == 0) watches_[i].erase(found);
  }
}

void Meter::Shard::add_to(std::array<NameMap<Counts>, 3>& sums, uint64_t first_period,
                          uint64_t end_period) const {
  // The event loop waits for the lock, so it is held only to copy one period.
  std::array<std::vector<std::pair<std::string, Counts>>, 3> copies;
  const auto add_copies = [&] {
    for (size_t i = 0; i < copies.size(); ++i) {
      for (const auto& [name, counts] : copies[i]) sums[i][name].add(counts);
      copies[i].clear();
    }
  };
  for (size_t index = 0; index < kPeriods; ++index) {
    MutexLock lock(mutex_);
    const Period& period = periods_[index];
    if (period.number < first_period || period.number >= end_period) continue;
    for (size_t i = 0; i < copies.size(); ++i) {
      copies[i].assign(period.tables[i].rows().begin(), period.tables[i].rows().end());
    }
    lock.unlock();
    add_copies();
  }
  if (end_period != UINT64_MAX) return;
  MutexLock lock(mutex_);
  for (size_t i = 0; i < copies.size(); ++i) {
    for (const auto& [name, count] : watches_[i]) {
      copies[i].emplace_back(name, Counts{.watches = count});
    }
  }
  lock.unlock();
  add_copies();
}

Meter::Shard& Meter::add_shard(uint64_t now_ms) {
  const MutexLock lock(mutex_);
  return shards_.emplace_back(now_ms);
}

gatehousepb::Traffic Meter::report(uint64_t now_ms, const gatehousepb::TopRequest& request,
                                   const FindLocalClient& find) const {
  const uint64_t first_period =
      (now_ms - std::min(now_ms, request.window_seconds() * 1000)) / kPeriodMs;
  return sum(now_ms, first_period, UINT64_MAX, find).top(request);
}

TrafficSum Meter::sum(uint64_t now_ms, uint64_t first_period, uint64_t end_period,
                      const FindLocalClient& find) const {
  TrafficSum sum;
  std::array<NameMap<Counts>, 3> counted;
  MutexLock lock(mutex_);
  for (const Shard& shard : shards_) {
    shard.add_to(counted, first_period, end_period);
    const uint64_t from_ms =
        std::min(std::max(shard.started_ms_, first_period * kPeriodMs), now_ms);
    sum.window_ms = std::max(sum.window_ms, now_ms - from_ms);
  }
  lock.unlock();
  constexpr TrafficNames kEmptyNames = {"(internal)", kAnonymousRow, "(no key)"};
  for (size_t i = 0; i < counted.size(); ++i) {
    for (auto& [key, counts] : counted[i]) {
      const std::string name = i == 0 ? name_client(key, find, counts) : key;
      sum.tables[i][printable(name.empty() ? kEmptyNames[i] : name)].add(counts);
    }
  }
  return sum;
}

}  // namespace gatehouse::usage
