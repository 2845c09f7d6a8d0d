// An incident in which the members' watches lie (liar.h) about a small prefix and a large one, while
// their keys are written and deleted.
//
// A linearizable read must be right. Serializable reads must be right again within five minutes.
#pragma once

#include "tests/sim/system/address_incidents.h"

namespace gatehouse::system_sim {

// Must be called before the members start.
AddressIncident lying_watches(Kernel& kernel);

}  // namespace gatehouse::system_sim
