// Scenario: one seed of the system simulation. A deployment starts, goes through one or more
// incidents, and must recover after each. See tests/sim/README.md.
#pragma once

#include "tests/sim/life.h"

namespace gatehouse::system_sim {

sim::Life run_scenario(const sim::LifeOptions& options);

}  // namespace gatehouse::system_sim
