// Incidents in which members must decide whose data is right. They need clusters of particular
// sizes and origins, so each has a deployment of its own, with a different clock on each host.
//
// Within the fault model, the clients check every answer. Incidents outside it dismiss them, and
// check that data is kept and the cause is reported.
#pragma once

#include <string_view>

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

// forces.cc
void mistaken_force(Deployment& deployment);
void deliberate_force(Deployment& deployment);
void leftover_force(Deployment& deployment);

// wrong_volumes.cc
void founder_wiped_beside_its_cluster(Deployment& deployment);
void founder_returns_first_and_empty(Deployment& deployment);
void founder_is_reset_while_its_peer_is_off(Deployment& deployment);
void majority_founds_another_cluster(Deployment& deployment);
void swapped_volumes(Deployment& deployment);
void renamed_directories(Deployment& deployment);
void restore_with_a_bump(Deployment& deployment);

// copies.cc
void moved_while_another_is_down(Deployment& deployment);
void reverted_with_assume_copy(Deployment& deployment);
void founder_returns_to_its_first_copy(Deployment& deployment);
void first_copy_has_led(Deployment& deployment);
void majority_reverted(Deployment& deployment);
void majority_reverted_beside_unknown_history(Deployment& deployment);

// Fails unless the member reports this cause in time.
void require_condition(Deployment& deployment, const MemberHost& member, std::string_view cause);

struct HistoryIncident {
  const char* name;
  void (*run)(Deployment&);
  Deployment::Options options;
};

// The incident with this number, and a size and flags that suit it.
HistoryIncident choose_history_incident(Kernel& kernel, uint64_t number);

}  // namespace gatehouse::system_sim
