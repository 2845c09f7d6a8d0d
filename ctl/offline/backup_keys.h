// Reads keys from a continuous backup.
#pragma once

#include <string>

#include "ctl/client/key_cursor.h"

namespace gatehouse::ctl {

class Invocation;

// Replays the backup up to `revision` in a temporary database, which lives as long as the result.
// Uses --s3-endpoint, --generation and --work-dir.
Result<KeyCursor::ReadPage> open_backup_keys(const Invocation& in, const std::string& location,
                                             int64_t revision);

}  // namespace gatehouse::ctl
