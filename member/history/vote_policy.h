// What a survey says about the logs of the voters. Pure; any thread.
#pragma once

#include <cstdint>
#include <string>

#include "member/autopilot/policy.h"

namespace gatehouse::history {

struct Electorate {
  // The most recent log among the voters that answered.
  uint64_t newest_term = 0;
  uint64_t newest_index = 0;
  std::string newest_member;
  uint64_t current_term = 0;  // the highest among those voters
  bool has_majority = false;
  // That log has every acknowledged write that any voter still has.
  bool conclusive = false;
  std::string silent_members;  // comma-separated
};

Electorate assess_voters(const autopilot::ClusterState& state);

// The member says so itself, or its log ends before an entry that another has seen it apply.
bool runs_on_copy(const autopilot::ClusterState& state, const autopilot::MemberState& member);

// A majority of the voters is intact and cannot have this entry, so it was not committed in their
// history.
bool majority_lacks(const autopilot::ClusterState& state, uint64_t term, uint64_t index);

}  // namespace gatehouse::history
