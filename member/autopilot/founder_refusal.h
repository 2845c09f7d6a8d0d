// What a sole founder without --autopilot tells the operator while it may not found a cluster. It
// cannot replace itself, so the text gives the commands that do. Pure.
#pragma once

#include <string>

#include "member/autopilot/join_policy.h"

namespace gatehouse::autopilot {

// `state` has at least one peer, and has passed drop_strangers().
std::string explain_refused_founding(const JoinState& state);

}  // namespace gatehouse::autopilot
