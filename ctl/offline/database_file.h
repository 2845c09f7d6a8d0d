// Backups: a database's pages, and behind them the SHA-256 of these.
#pragma once

#include <chrono>
#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"

namespace gatehouse::ctl {

// Copies the pages to a new file, durably. With `check_hash` the checksum must be there and right;
// FailedPrecondition and DataLoss in etcdutl's words. `from` may be compressed.
Status copy_database(env::FileSystem& files, const std::string& from, const std::string& to,
                     bool check_hash);

// Whether the checksum behind the pages is theirs: DataLoss if not, false if there is none, as in a
// copied database.
Result<bool> check_saved_hash(env::FileSystem& files, const std::string& path);

// Locks a database as members do, which have theirs locked as long as they run: FailedPrecondition
// after the timeout, 0: never.
Status wait_for_lock(env::File& database, std::chrono::nanoseconds timeout);

}  // namespace gatehouse::ctl
