#include "proxy/upstream/lag_monitor.h"

#include <algorithm>

#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {

void LagMonitor::on_status(Endpoint& endpoint) {
  if (endpoints_.size() < 2 || !is_suspect(endpoint)) return;
  endpoint.send_read_probe();
  schedule_round();
}

bool LagMonitor::is_suspect(const Endpoint& endpoint) const {
  const std::optional<MemberStatus>& status = endpoint.status();
  if (!status || status->leader == 0 || endpoint.impaired() || endpoint.streams() > 0) return true;
  return std::any_of(endpoints_.begin(), endpoints_.end(), [&](const auto& other) {
    if (other->rank() == Endpoint::Rank::kForeign) return false;
    const std::optional<MemberStatus>& theirs = other->status();
    return theirs && theirs->applied_index > status->applied_index;
  });
}

void LagMonitor::run_round() {
  const Endpoint* current = nullptr;  // a member that could take over
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->read_probe().succeeded()) continue;
    endpoint->set_lagging(false);
    if (endpoint->rank() <= Endpoint::Rank::kEjected) current = endpoint.get();
  }

  const bool any_hung = std::any_of(endpoints_.begin(), endpoints_.end(), [](const auto& e) {
    return e->lagging() && !e->making_progress();
  });
  bool unresolved = false;
  bool calls_waiting = false;
  for (const auto& endpoint : endpoints_) {
    ReadProbe& probe = endpoint->read_probe();
    if (any_hung && probe.succeeded()) endpoint->end_orphaned_calls();
    probe.end_round(current != nullptr);
    // Sampled in every round, so that an upload that ends just before the verdict still counts.
    const bool behind_upload = probe.waiting() && endpoint->connection().uploading();
    if (current != nullptr) {
      if (probe.rounds_lost() >= kRoundsToLose && !behind_upload && probe.waited_ms() >= kLagMs) {
        endpoint->set_lagging(true);
      }
      // A leader with a stalled disk that keeps leading has found no better member, and every
      // write would wait for it anyway.
      const std::optional<MemberStatus>& own = endpoint->status();
      const std::optional<MemberStatus>& other = current->status();
      const bool leads = own && other && other->leader == own->id;
      if (endpoint->lagging() || (endpoint->impaired() && !leads)) endpoint->evacuate();
    }
    const Endpoint::Backlog backlog = endpoint->backlog();
    calls_waiting = calls_waiting || backlog.waiting;
    unresolved = unresolved || backlog.longest_wait_ms >= kRoundMs ||
                 (probe.waiting() && !endpoint->lagging()) ||
                 (endpoint->impaired() && backlog.movable);
  }

  if (!unresolved) {
    rounds_in_a_row_ = 0;
    if (calls_waiting) schedule_round();
    return;
  }
  for (const auto& endpoint : endpoints_) {
    endpoint->probe_soon();
    endpoint->send_read_probe();
  }
  timer_.arm(++rounds_in_a_row_ > kFastRounds ? kSlowRoundMs : kRoundMs);
}

}  // namespace gatehouse::upstream
