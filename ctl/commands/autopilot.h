// The commands autopilot status, pause and resume.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

Command autopilot_command();

}  // namespace gatehouse::ctl
