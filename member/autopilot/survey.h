// Survey: how the parts of the autopilot ask all members for their reports.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "member/autopilot/policy.h"

namespace gatehouse::autopilot {

// Asks every member except `skipped`, and exchanges the autopilot's memory with it. Needs no
// quorum, so ClusterState::leader is 0. Calls back in a later turn, unless the autopilot has ended.
using Survey = std::function<void(const std::set<uint64_t>& skipped,
                                  std::function<void(const ClusterState&)> done)>;

}  // namespace gatehouse::autopilot
