// A Target in a local or mounted directory. Files get mode 0600 and new directories 0700.
#pragma once

#include <functional>

#include "member/backup/target.h"

namespace gatehouse::backup {

// Decides whether `bytes` may be added to `directory`, which exists. It runs on a thread that can
// outlive the target, so it may block, and must own everything that it uses.
using CheckRoom = std::function<Status(const std::string& directory, size_t bytes)>;

// The first put() creates the directory. Each put() first asks `check_room`, unless that is null.
std::unique_ptr<Target> open_directory_target(std::string root, CheckRoom check_room = nullptr);

// Fails if a backup at this --backup-to would be lost with the member's data. It compares only names, because the mount may hang.
Status check_location(const std::string& location, const std::string& data_directory);

}  // namespace gatehouse::backup
