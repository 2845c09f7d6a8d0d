// The commands that read a continuous backup.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

// `backup restore` takes its flags from the `restore` command below `snapshot`.
Command backup_commands(const Command& snapshot);
Command rollback_command();

Exit run_backup_list(Invocation& in);
Exit run_backup_restore(Invocation& in);
Exit run_backup_verify(Invocation& in);
Exit run_rollback(Invocation& in);

}  // namespace gatehouse::ctl
