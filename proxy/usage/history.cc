#include "proxy/usage/history.h"

#include <algorithm>
#include <utility>

namespace gatehouse::usage {

static_assert((History::kPeriods - 1) * History::kPeriodMs == kMaxProxyWindowSeconds * 1000);

void History::update(const Meter& meter, uint64_t now_ms, const FindLocalClient& find) {
  constexpr uint64_t kHourMs = 3'600'000;
  constexpr uint64_t kRankedRows = 10;
  // The clock of another event loop may be behind.
  constexpr uint64_t kSkewMs = 1000;
  const MutexLock lock(mutex_);
  const uint64_t end =
      std::max((now_ms - std::min(now_ms, kSkewMs)) / Meter::kPeriodMs, next_meter_period_);
  const TrafficSum recent = meter.sum(now_ms, std::exchange(next_meter_period_, end), end, find);
  const uint64_t number = now_ms / kPeriodMs;
  Period& period = periods_[number % kPeriods];
  if (std::exchange(period.number, number) != number) {
    for (TrafficTable& table : period.tables) table.clear();
    period.began_ms = UINT64_MAX;
  }
  period.began_ms = std::min(period.began_ms, now_ms - recent.window_ms);
  for (size_t i = 0; i < period.tables.size(); ++i) {
    for (const auto& [name, counts] : recent.tables[i]) period.tables[i].add(name, counts);
  }

  const TrafficSum hour = sum(meter, now_ms, kHourMs, find);
  const auto& users = hour.tables[1];
  public_names_.store(!private_names_ && users.size() == users.count(kAnonymousRow));
  std::vector<Ranking> rankings = public_rankings();
  for (Ranking& ranking : rankings) {
    gatehousepb::TopRequest request;
    request.set_order(ranking.order);
    request.set_limit(has_public_names() ? kRankedRows : 0);
    ranking.traffic = hour.top(request);
  }
  const MutexLock rankings_lock(rankings_mutex_);
  rankings_ = std::move(rankings);
}

gatehousepb::Traffic History::report(const Meter& meter, uint64_t now_ms,
                                     const gatehousepb::TopRequest& request,
                                     const FindLocalClient& find) {
  const MutexLock lock(mutex_);
  return sum(meter, now_ms, request.window_seconds() * 1000, find).top(request);
}

TrafficSum History::sum(const Meter& meter, uint64_t now_ms, uint64_t window_ms,
                        const FindLocalClient& find) const {
  TrafficSum sum = meter.sum(now_ms, next_meter_period_, UINT64_MAX, find);
  const uint64_t first = (now_ms - std::min(now_ms, window_ms)) / kPeriodMs;
  for (const Period& period : periods_) {
    if (period.number < first) continue;
    sum.window_ms = std::max(sum.window_ms, now_ms - std::min(now_ms, period.began_ms));
    for (size_t i = 0; i < period.tables.size(); ++i) {
      for (const auto& [name, counts] : period.tables[i].rows()) sum.tables[i][name].add(counts);
    }
  }
  return sum;
}

std::vector<History::Ranking> History::public_rankings() const {
  const MutexLock lock(rankings_mutex_);
  return rankings_;
}

}  // namespace gatehouse::usage
