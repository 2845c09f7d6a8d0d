// The commands that list past changes and move keys between clusters and files.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

Command changes_command();
Command export_command();
Command import_command();

}  // namespace gatehouse::ctl
