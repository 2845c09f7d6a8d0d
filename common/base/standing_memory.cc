#include "common/base/standing_memory.h"

#include <string>

namespace gatehouse::client_memory {

bool fits_below(Mark mark, size_t bytes) {
  constexpr auto kWhole = static_cast<size_t>(Mark::kMaximum);
  const size_t left_for_others = max_bytes() / kWhole * (kWhole - static_cast<size_t>(mark));
  return StandingHold::has_room(bytes + left_for_others);
}

std::optional<Mark> mark_for(const NewRequest& request) {
  // Enough for a watch, a lease's renewals, a call and a health check.
  constexpr size_t kGuaranteedRequests = 4;
  constexpr size_t kManyRequests = 16;
  const bool many = request.open_requests >= kManyRequests;
  if (request.watch) {
    if (many) return Mark::kManyWatches;
    return request.on_temporary_connection ? Mark::kConnections : Mark::kMaximum;
  }
  if (request.open_requests < kGuaranteedRequests) return std::nullopt;
  return many ? Mark::kManyCalls : Mark::kMaximum;
}

Mark mark_for_watcher(size_t bytes, size_t watchers) {
  // About a hundred watchers with short keys, and fewer with long ones.
  constexpr size_t kManyBytes = size_t{64} * 1024;
  return (watchers + 1) * bytes > kManyBytes ? Mark::kManyWatches : Mark::kMaximum;
}

Status standing_refusal() {
  return resource_exhausted(
      "gatehouse: too many connections, streams and watchers for this server's memory; close some "
      "or add memory");
}

}  // namespace gatehouse::client_memory
