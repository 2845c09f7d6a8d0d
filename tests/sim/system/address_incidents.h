// Incidents in which an address leads to another server than before, or to none. Each has a
// deployment of its own.
#pragma once

#include <cstdint>

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

struct AddressIncident {
  const char* name;
  void (*run)(Deployment&);
  Deployment::Options options;
};

// Consecutive numbers cycle through all incidents.
AddressIncident choose_address_incident(uint64_t number);

}  // namespace gatehouse::system_sim
