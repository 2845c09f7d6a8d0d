#include "member/integrity/policy.h"

#include <algorithm>

namespace gatehouse::integrity {

bool should_serve(const Situation& situation) {
  return !situation.stuck && !situation.others.empty() &&
         std::ranges::all_of(situation.others, [](const Voter& voter) {
           return voter.damaged || voter.needs_snapshot;
         });
}

bool can_leave(const Situation& situation) {
  const auto leader = std::ranges::find_if(situation.others, [](const Voter& voter) {
    return voter.leader == voter.id && !voter.damaged;
  });
  if (leader == situation.others.end()) return false;
  // Damaged members leave in the order of their IDs, so that no two wait for each other.
  const auto staying = std::ranges::count_if(situation.others, [&](const Voter& voter) {
    return voter.leader == leader->id && !voter.leaving &&
           (!voter.damaged || voter.id > situation.self);
  });
  return static_cast<size_t>(staying) > situation.voters / 2;
}

}  // namespace gatehouse::integrity
