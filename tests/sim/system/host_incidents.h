// Faults of application hosts whose services have keep-if-lost.
#pragma once

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

// Hosts crash, hang, are cut off, cloned, renamed and replaced, and their services fail and are
// drained. Afterward, DNS must have exactly the healthy, undrained instances, and each name that only
// such instances declare must lead to one of them.
void troubled_hosts(Deployment& deployment);

}  // namespace gatehouse::system_sim
