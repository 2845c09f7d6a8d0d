// A Target in a local or mounted directory. Files get mode 0600 and new directories 0700.
#pragma once

#include "member/backup/target.h"

namespace gatehouse::backup {

// The first put() creates the directory.
std::unique_ptr<Target> open_directory_target(std::string root);

// Fails if a backup at this --backup-to would be lost with the member's data. It compares only names, because the mount may hang.
Status check_location(const std::string& location, const std::string& data_directory);

}  // namespace gatehouse::backup
