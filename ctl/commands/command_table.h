// The one table of commands and flags.
#pragma once

#include <vector>

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

// Built once; lives as long as the process.
const Command& command_table();

// Its parts, by heading.
std::vector<Command> key_value_commands();
std::vector<Command> maintenance_commands();
std::vector<Command> concurrency_commands();
std::vector<Command> authentication_commands();
std::vector<Command> utility_commands();

// --timeout of the commands that open a database's file.
Flag lock_flag();

}  // namespace gatehouse::ctl
