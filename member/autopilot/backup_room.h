// Keeps a backup from filling a file system that it shares with the member's data or log.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/status.h"

namespace gatehouse::autopilot {

// kResourceExhausted if `target` is on the file system of one of the member's `directories`, and
// adding `bytes` would leave less than twice the reserve (disk_guard.h). A backup that stopped only
// at the reserve would put the member on standby with its next write. Blocks.
Status check_backup_room(const std::vector<std::string>& directories, const std::string& target,
                         size_t bytes);

}  // namespace gatehouse::autopilot
