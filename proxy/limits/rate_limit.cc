#include "proxy/limits/rate_limit.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace gatehouse::limits {

bool RateLimit::admit(const Request& request, uint32_t per_second, uint64_t now_us) {
  constexpr uint64_t kBurstNs = 1'000'000'000;
  const uint64_t now_ns = now_us * 1000;
  const uint64_t due_ns = std::max(due_ns_, now_ns) + kBurstNs / per_second;
  const uint64_t ahead_ns = due_ns - now_ns;
  if (ahead_ns > kBurstNs / 2) {
    const auto borrowed_ns = static_cast<uint64_t>(lightness_of(request, now_us) * kBurstNs);
    if (ahead_ns > kBurstNs + borrowed_ns) return false;
  }
  due_ns_ = due_ns;
  return true;
}

double RateLimit::lightness_of(const Request& request, uint64_t now_us) {
  // The clocks of two threads can differ a little.
  if (const uint64_t second = now_us / 1'000'000; second > second_) {
    const uint64_t halvings = std::min<uint64_t>(second - std::exchange(second_, second), 63);
    heaviest_ >>= halvings;
    for (auto& [sender, count] : counts_) count >>= halvings;
    std::erase_if(counts_, [](const auto& entry) { return entry.second == 0; });
  }
  const std::hash<std::string_view> hash;
  uint64_t weight = ++counts_[hash(request.connection)];
  weight += ++counts_[hash(request.method)];
  heaviest_ = std::max(heaviest_, weight);
  return 1 - static_cast<double>(weight) / static_cast<double>(heaviest_);
}

}  // namespace gatehouse::limits
