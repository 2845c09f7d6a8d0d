// Refuses a database that was copied into the data directory of another cluster or history.
// Applying the log to it would produce data that no other member has.
#pragma once

#include <string>

#include "common/base/status.h"
#include "common/env/file_system.h"
#include "member/membership/members.h"
#include "member/replica/storage.h"

namespace gatehouse::member {

// DataLoss, unless `forced` (--force-new-cluster). `members` are those in the database.
//
// Call it before open_history(). It clears the history mark if the history may get another ID, so
// that no crash leaves the two in conflict.
Status check_own_database(env::FileSystem& files, const std::string& member_directory,
                          const replica::Storage& storage, const membership::Members& members,
                          bool forced);

}  // namespace gatehouse::member
