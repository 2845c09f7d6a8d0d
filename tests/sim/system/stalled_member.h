// A member stops for a while without closing its connections, while clients that set no deadline
// write through the proxies.
#pragma once

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

// Only a member may fail such a write, as on a direct connection.
void stalled_member(Deployment& deployment);

}  // namespace gatehouse::system_sim
