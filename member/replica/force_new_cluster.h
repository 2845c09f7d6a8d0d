// --force-new-cluster: this member goes on alone with what it has, the others are gone for good.
// For the operator whose majority is lost.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/status.h"
#include "common/log/log.h"
#include "member/membership/members.h"
#include "member/replica/storage.h"

namespace gatehouse::replica {

// The recorded commit index lags behind acknowledgements, so the entries above it are committed
// too, up to one that removes this member or that it cannot apply. Behind them the log gets,
// as committed, the removal of every other member, and where this one is a learner its promotion.
// They are applied like any others once the replica runs, so that the database, too, says so.
//
// Of opened storage with its configuration set, before the replica is made; `members` are those of
// the database. kFailedPrecondition: this member is not one of them. Else the log's errors.
Status force_new_cluster(Storage& storage, const membership::Members& members,
                         const log::Logger& logger);

// The members, by ID, once the whole log is applied. `members` are those of the database, which may
// lag behind the log.
std::map<uint64_t, membership::Member> members_after_log(const raft::Restored& restored,
                                                         const membership::Members& members);

}  // namespace gatehouse::replica
