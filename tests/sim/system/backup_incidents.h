// Incidents of the continuous backup. Most of them dismiss the clients or replace the cluster, so
// each has a deployment of its own.
#pragma once

#include <span>

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

struct BackupIncident {
  const char* name;
  void (*run)(Deployment&);
  Deployment::Options options;
};

std::span<const BackupIncident> backup_incidents();

}  // namespace gatehouse::system_sim
