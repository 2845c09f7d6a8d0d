// A Target in a local or mounted directory. Files get mode 0600 and new directories 0700.
#pragma once

#include "member/backup/target.h"

namespace gatehouse::backup {

// The first put() creates the directory.
std::unique_ptr<Target> open_directory_target(std::string root);

// A warning about a valid --backup-to that is probably not what was meant, or "". It compares only
// names, because the mount may hang.
std::string find_location_mistake(const std::string& location, const std::string& data_directory);

}  // namespace gatehouse::backup
