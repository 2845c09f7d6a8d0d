// Compares the history mark of a database with the history record of its data directory.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"

namespace gatehouse::membership {

// True if both name the same history, and false if either is unknown, outdated or unreadable.
// DataLoss if the database is from another history. `member_directory` is DATA-DIR/member.
Result<bool> check_database_history(env::FileSystem& files, const std::string& member_directory);

}  // namespace gatehouse::membership
