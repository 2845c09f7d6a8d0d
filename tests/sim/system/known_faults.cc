#include "tests/sim/system/known_faults.h"

namespace gatehouse::system_sim {

std::span<const KnownFault> known_faults() { return {}; }

}  // namespace gatehouse::system_sim
