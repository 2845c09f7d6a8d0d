#include "member/history/vote_policy.h"

#include <algorithm>
#include <utility>

namespace gatehouse::history {

Electorate assess_voters(const autopilot::ClusterState& state) {
  Electorate result;
  size_t total = 0;
  size_t silent = 0;
  size_t copies = 0;
  for (const autopilot::MemberState& each : state.members) {
    if (each.member.is_learner) continue;
    ++total;
    if (!each.report && !each.unmanaged) {
      result.silent_members.append(silent++ == 0 ? "" : ", ")
          .append(autopilot::display_name(each.member));
    }
    if (!each.report) continue;
    if (runs_on_copy(state, each)) ++copies;
    result.current_term = std::max(result.current_term, each.report->term());
    if (std::pair(each.report->last_term(), each.report->last_index()) >
        std::pair(result.newest_term, result.newest_index)) {
      result.newest_term = each.report->last_term();
      result.newest_index = each.report->last_index();
      result.newest_member = autopilot::display_name(each.member);
    }
  }
  result.has_majority = total - silent > total / 2;
  // Otherwise the silent voters and the copies could have acknowledged a write among themselves.
  result.conclusive = silent == 0 || silent + copies <= total / 2;
  return result;
}

bool runs_on_copy(const autopilot::ClusterState& state, const autopilot::MemberState& member) {
  if (!member.report || member.report->caught_up()) return false;
  for (const autopilot::MemberState& witness : state.members) {
    if (!witness.report) continue;
    for (const autopilotpb::Sighting& seen : witness.report->sightings()) {
      // An entry is applied only when it is committed and durable, so no log ever drops it.
      if (seen.id() == member.member.id && seen.applied_index() > member.report->last_index()) {
        return true;
      }
    }
  }
  return member.report->copy();
}

bool majority_lacks(const autopilot::ClusterState& state, uint64_t term, uint64_t index) {
  size_t total = 0;
  size_t lacking = 0;
  for (const autopilot::MemberState& each : state.members) {
    if (each.member.is_learner) continue;
    ++total;
    // The first leader has term 2. A log without its entries belongs to no history yet.
    if (!each.report || each.report->last_term() < 2 || runs_on_copy(state, each)) continue;
    if (each.report->last_term() < term || each.report->last_index() < index) ++lacking;
  }
  return lacking > total / 2;
}

}  // namespace gatehouse::history
