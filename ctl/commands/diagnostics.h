// The commands top, du and doctor.
#pragma once

#include <vector>

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

std::vector<Command> diagnostic_commands();

Exit run_top(Invocation& in);
Exit run_du(Invocation& in);
Exit run_doctor(Invocation& in);

}  // namespace gatehouse::ctl
