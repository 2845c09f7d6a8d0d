#include "proxy/upstream/lag_monitor.h"

#include <algorithm>

#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {

uint64_t LagMonitor::fastest_status_ms() const {
  std::optional<uint64_t> fastest_ms;
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->connected()) continue;
    fastest_ms = std::min(fastest_ms.value_or(UINT64_MAX), endpoint->status_took_ms());
  }
  return fastest_ms.value_or(0);
}

void LagMonitor::on_status(Endpoint& endpoint) {
  if (endpoints_.size() < 2) return;
  if (is_suspect(endpoint)) {
    endpoint.send_read_probe();
    schedule_round();
  } else if (endpoint.streams() > 0) {
    endpoint.read_probe().defer();
  }
  send_deferred_probes();
}

void LagMonitor::on_health() {
  send_deferred_probes();
  for (const auto& endpoint : endpoints_) {
    if (endpoint->impaired() && endpoint->busy()) schedule_round();
  }
}

bool LagMonitor::members_agree() const {
  const MemberStatus* const first = endpoints_.front()->status();
  return std::ranges::all_of(endpoints_, [&](const auto& endpoint) {
    const MemberStatus* const status = endpoint->status();
    return first != nullptr && status != nullptr && status->revision != 0 &&
           status->revision == first->revision && status->leader == first->leader;
  });
}

void LagMonitor::send_deferred_probes() {
  if (members_agree()) return;
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->read_probe().deferred()) continue;
    endpoint->send_read_probe();
    schedule_round();
  }
}

bool LagMonitor::is_suspect(const Endpoint& endpoint) const {
  const MemberStatus* const status = endpoint.status();
  if (status == nullptr || status->leader == 0 || endpoint.impaired()) return true;
  return std::any_of(endpoints_.begin(), endpoints_.end(), [&](const auto& other) {
    if (other->rank() == Rank::kForeign) return false;
    const MemberStatus* const theirs = other->status();
    return theirs != nullptr && theirs->applied_index > status->applied_index;
  });
}

void LagMonitor::run_round() {
  const Endpoint* current = nullptr;  // a member that could take over
  for (const auto& endpoint : endpoints_) {
    if (!endpoint->read_probe().succeeded()) continue;
    endpoint->set_lagging(false);
    if (endpoint->rank() <= Rank::kEjected && !endpoint->leaving()) current = endpoint;
  }

  const bool any_lagging = std::ranges::any_of(endpoints_, &Endpoint::lagging);
  // If even the fastest member is slow to report its status, the cluster is overloaded or far away.
  // Rounds that end before their probes would never stop, and a whole fleet's would sustain an
  // overload. Status needs no quorum, so an election does not lengthen a round.
  const uint64_t round_ms = std::clamp(3 * fastest_status_ms(), kRoundMs, ReadProbe::kTimeoutMs);
  bool unresolved = false;
  bool calls_waiting = false;
  for (const auto& endpoint : endpoints_) {
    ReadProbe& probe = endpoint->read_probe();
    if (any_lagging && probe.succeeded()) endpoint->end_orphaned_calls();
    probe.end_round(current != nullptr);
    // Sampled in every round, so that an upload that ends just before the verdict still counts.
    const bool queued = probe.waiting() && (endpoint->connection().uploading() ||
                                            endpoint->connection().congested(probe.waited_ms()));
    if (current != nullptr) {
      if (probe.rounds_lost() >= kRoundsToLose && !queued && probe.waited_ms() >= kLagMs) {
        endpoint->set_lagging(true);
      }
      // A leader with a stalled disk that keeps leading has found no better member, and every
      // write would wait for it anyway.
      const MemberStatus* const own = endpoint->status();
      const MemberStatus* const other = current->status();
      const bool leads = own != nullptr && other != nullptr && other->leader == own->id;
      // Another loop's verdict may be due to its connection alone.
      const bool lags = endpoint->lagging() && probe.waiting();
      if (lags || (endpoint->stalled() && !leads)) endpoint->evacuate();
    }
    const Endpoint::Backlog backlog = endpoint->backlog();
    calls_waiting = calls_waiting || backlog.waiting;
    unresolved = unresolved || backlog.longest_wait_ms >= round_ms ||
                 (probe.waiting() && !endpoint->lagging()) ||
                 (endpoint->impaired() && backlog.movable && endpoints_.size() > 1);
  }

  if (!unresolved) {
    rounds_in_a_row_ = 0;
    if (calls_waiting) schedule_round();
    return;
  }
  for (const auto& endpoint : endpoints_) {
    endpoint->probe_soon();
    if (endpoints_.size() > 1) endpoint->send_read_probe();
  }
  timer_.arm(++rounds_in_a_row_ > kFastRounds ? std::max(kSlowRoundMs, round_ms) : round_ms);
}

}  // namespace gatehouse::upstream
