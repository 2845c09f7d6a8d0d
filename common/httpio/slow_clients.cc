#include "common/httpio/slow_clients.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "common/httpio/server_connection.h"

namespace gatehouse::httpio {
namespace {

constexpr uint64_t kUrgentSweepMs = 5;
// A short hiccup must not cost a client its small responses.
constexpr uint64_t kHiccupMs = 1000;
// So few cannot be what fills the memory, and a healthy watcher's hiccup is among the shortest.
constexpr size_t kFewStalledWatches = 16;

uint64_t pressure_timeout_ms() {
  const size_t held = client_memory::held_bytes();
  const size_t from = client_memory::max_bytes() / 2;
  const size_t to = client_memory::max_bytes() / 8 * 7;
  if (held <= from) return UINT64_MAX;
  return held >= to ? 0 : SlowClients::kPressureTimeoutMs * (to - held) / (to - from);
}

std::string_view without_query(std::string_view target) {
  return target.substr(0, target.find('?'));
}

}  // namespace

SlowClients::SlowClients(env::Executor& executor, StallTimeout stall_timeout,
                         ServerObserver* observer)
    : executor_(executor),
      stall_timeout_(std::move(stall_timeout)),
      observer_(observer),
      timer_(executor, [this] { sweep(); }) {}

void SlowClients::add(ServerConnection& connection) {
  if (!std::exchange(connection.watched_, true)) connections_.push_back(&connection);
  schedule();
}

void SlowClients::remove(ServerConnection& connection) {
  if (std::exchange(connection.watched_, false)) std::erase(connections_, &connection);
}

void SlowClients::schedule() {
  if (!timer_.armed()) {
    interval_began_ms_ = executor_.now_ms();
    urgent_ = false;
    timer_.arm(kSweepMs);
  }
  if (pressure_timeout_ms() != UINT64_MAX && !std::exchange(urgent_, true)) {
    timer_.arm(kUrgentSweepMs);
  }
}

void SlowClients::sweep() {
  // A pause of this process is not held against its clients.
  const uint64_t elapsed_ms = std::min(executor_.now_ms() - interval_began_ms_, 2 * kSweepMs);
  const std::vector<Candidate> candidates = collect(elapsed_ms);
  auto stalled_watches = static_cast<size_t>(std::ranges::count_if(candidates, is_stalled_watch));
  for (const Candidate& candidate : candidates) {
    const Status why = judge(candidate, stalled_watches);
    if (is_stalled_watch(candidate)) --stalled_watches;
    if (why.ok()) continue;
    if (observer_ != nullptr) {
      observer_->on_request_canceled(candidate.connection->stream_->peer(),
                                     without_query(candidate.backlog.target), why);
    }
    candidate.backlog.exchange->cancel_exchange(why);
  }
  for (ServerConnection* connection : std::exchange(connections_, {})) {
    connection->watched_ = false;
    // Closing frees little and also ends idle watches, so it comes last.
    if (connection->blocked_ms_ > std::max(pressure_timeout_ms(), kPressureTimeoutMs)) {
      connection->close(client_memory::cancellation());
    } else if (connection->has_backlog()) {
      add(*connection);
    }
  }
}

// In the order in which they are sacrificed. Each cancellation relieves those that follow.
std::vector<SlowClients::Candidate> SlowClients::collect(uint64_t elapsed_ms) const {
  std::vector<Candidate> candidates;
  std::vector<http::Backlog> backlogs;
  for (ServerConnection* connection : connections_) {
    backlogs.clear();
    connection->report_backlogs(elapsed_ms, backlogs);
    size_t bytes = 0;
    for (const http::Backlog& backlog : backlogs) bytes += backlog.bytes;
    for (const http::Backlog& backlog : backlogs)
      candidates.push_back({backlog, connection, bytes});
  }
  if (pressure_timeout_ms() == UINT64_MAX) return candidates;
  std::ranges::stable_sort(candidates, std::greater<>(), [](const Candidate& candidate) {
    const http::Backlog& backlog = candidate.backlog;
    return std::tuple(backlog.overflowed, backlog.idle_ms, candidate.connection_bytes,
                      backlog.bytes);
  });
  return candidates;
}

bool SlowClients::is_stalled_watch(const Candidate& candidate) {
  return candidate.backlog.idle_ms > 0 &&
         candidate.connection->is_watch(without_query(candidate.backlog.target));
}

// `stalled_watches` counts this candidate and those after it.
Status SlowClients::judge(const Candidate& candidate, size_t stalled_watches) const {
  const http::Backlog& backlog = candidate.backlog;
  if (backlog.overflowed) return client_memory::cancellation();
  if (stalled_watches > kFewStalledWatches && is_stalled_watch(candidate) &&
      !client_memory::has_room(client_memory::max_bytes() / 4)) {
    return client_memory::cancellation();
  }
  const uint64_t timeout_ms = backlog.producing ? stall_timeout_(without_query(backlog.target)) : 0;
  if (timeout_ms != 0 && backlog.idle_ms > timeout_ms) {
    count_reached(Limit::kResponseTime);
    return resource_exhausted(
        "gatehouse: response canceled because the client stopped reading it; request fewer keys or "
        "raise --response-stall-timeout");
  }
  if (backlog.idle_ms < pressure_timeout_ms()) return Status();
  if (backlog.bytes <= client_memory::kSmallBytes && !backlog.producing &&
      backlog.idle_ms < kHiccupMs) {
    return Status();
  }
  // A client that keeps up loses requests only if it has a large share itself.
  const bool greedy = candidate.connection_bytes > client_memory::max_bytes() / 32;
  // TCP acknowledges a slow reader's progress in steps that are seconds apart.
  const bool steady = candidate.connection->resumed_ && client_memory::has_room_for_requests();
  return greedy || backlog.idle_ms >= (steady ? kPressureTimeoutMs : kSweepMs)
             ? client_memory::cancellation()
             : Status();
}

}  // namespace gatehouse::httpio
