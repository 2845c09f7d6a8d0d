// Incidents that an operator causes or resolves. Each begins with a healthy deployment.
#pragma once

#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

// Each member in turn gets SIGTERM, possibly twice, and is started again.
void rolling_restart(Deployment& deployment);
// A member starts before its volume is mounted. It must refuse, and later continue on its data.
void late_volume(Deployment& deployment);
// The data directory of a running member is deleted. The member must exit.
void deleted_directory(Deployment& deployment);
// With authentication, an anonymous client watches at a new member before that has any data.
void watch_on_joining_member(Deployment& deployment);
// Writes exceed the quota. The operator deletes, compacts, defragments and disarms NOSPACE.
void exceeded_quota(Deployment& deployment);
// A byte of one database changes. The hash check must raise CORRUPT; the operator replaces the
// member.
void changed_byte(Deployment& deployment);

}  // namespace gatehouse::system_sim
