// The commands that read a continuous backup.
#pragma once

#include "ctl/cli/command.h"

namespace gatehouse::ctl {

inline constexpr Flag kS3EndpointFlag{
    "s3-endpoint", FlagKind::kString, "",
    "URL of the S3 server (default: AWS_ENDPOINT_URL, or Amazon S3)"};
inline constexpr Flag kGenerationFlag{
    "generation", FlagKind::kString, "",
    "use only this generation of the backup, as shown by backup list"};
inline constexpr Flag kWorkDirFlag{
    "work-dir", FlagKind::kString, "",
    "directory for temporary databases (default: TMPDIR, or /var/tmp)"};

// `backup restore` takes its flags from the `restore` command below `snapshot`.
Command backup_commands(const Command& snapshot);
Command rollback_command();

Exit run_backup_list(Invocation& in);
Exit run_backup_prune(Invocation& in);
Exit run_backup_restore(Invocation& in);
Exit run_backup_verify(Invocation& in);
Exit run_rollback(Invocation& in);

}  // namespace gatehouse::ctl
