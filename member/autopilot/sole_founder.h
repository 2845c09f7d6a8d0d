// Whether the only member of --initial-cluster may found a cluster without --autopilot. Its flags
// name no peer, so only callers can show that the cluster already exists and has grown. Pure.
#pragma once

#include "member/autopilot/join_policy.h"

namespace gatehouse::autopilot {

// kFound or kWait; `state.peers` are the callers. The step has a `member` if one of them lists this
// process. Tokens are not compared, because a restore often changes the token but not the flags.
JoinStep next_step_of_sole_founder(const JoinState& state);

}  // namespace gatehouse::autopilot
