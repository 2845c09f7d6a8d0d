// A Target in a local or mounted directory. Files get mode 0600 and new directories 0700.
#pragma once

#include "member/backup/target.h"

namespace gatehouse::backup {

// The first put() creates the directory.
std::unique_ptr<Target> open_directory_target(std::string root);

}  // namespace gatehouse::backup
