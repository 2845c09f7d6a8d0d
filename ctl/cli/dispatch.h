// From the command line to a command's function, as Go's cobra does it: etcdctl's users know what
// `comp`, `lease` alone and a typing error lead to.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "ctl/cli/command.h"
#include "ctl/cli/flags.h"

namespace gatehouse::ctl {

// The command that the arguments (without the program's name) name, by full names or prefixes that
// fit one command only, and the arguments that are left for it. Global flags may stand before it.
struct Found {
  CommandPath path;
  std::vector<std::string> arguments;
  std::vector<size_t> positions;  // of each of them on the command line, from 1
};
Found find_command(const Command& root, std::span<const std::string> arguments);

// The flags of the last of `path`: its own, then those shared from above.
std::vector<const Flag*> flags_of(const CommandPath& path);

// The error for the word at `position`, which is no command of `parent`, with what may have been
// meant. The word is not quoted, because it may be a misplaced password.
std::string unknown_command(const Command& parent, const std::string& called,
                            const std::string& word, size_t position);

// Runs it and prints its error; the process's exit code.
int run_program(const Command& root, const std::string& program,
                std::span<const std::string> arguments);

}  // namespace gatehouse::ctl
