// An incident in which the members' watches lie (liar.h) about a small prefix and a large one, while
// their keys are written and deleted.
//
// A linearizable read must be right. The exception is one of a crowd that reads the large prefix, until
// the proxy has noticed a lie. Serializable reads must be right again within five minutes.
#pragma once

#include "tests/sim/system/address_incidents.h"

namespace gatehouse::system_sim {

// Must be called before the members start.
AddressIncident lying_watches(Kernel& kernel);

}  // namespace gatehouse::system_sim
