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
// In these, a byte of one database changes. The member must notice it and give up leadership, no
// alarm may be raised, and the operator replaces it. Meanwhile:
void changed_byte(Deployment& deployment);      // nobody reads the value
void damaged_read(Deployment& deployment);      // a proxy reaches only this member
void damaged_compare(Deployment& deployment);   // a transaction compares the value
void damaged_snapshot(Deployment& deployment);  // it leads, and a follower falls behind the log
void damaged_backup(Deployment& deployment);    // it writes the backup

}  // namespace gatehouse::system_sim
