// Incidents in which a process starts with the wrong data or at the wrong address. Each begins with
// a healthy deployment.
#pragma once

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

// An empty member of another cluster gets a dead member's address. It must wait, alive and not
// ready, and say why.
void reused_address(Deployment& deployment);
// All members start empty and take writes. Then they return to their volumes one by one. The
// minority must change nothing, and the majority must keep working.
void directory_corrected_in_turn(Deployment& deployment);
// With the autopilot, a member starts before its volume is mounted, and returns to it at any step
// of its replacement. It must become a voter.
void late_volume_with_autopilot(Deployment& deployment);

}  // namespace gatehouse::system_sim
