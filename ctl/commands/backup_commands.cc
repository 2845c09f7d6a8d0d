#include "ctl/commands/backup_commands.h"

namespace gatehouse::ctl {
namespace {

constexpr Flag kS3EndpointFlag{"s3-endpoint", FlagKind::kString, "",
                               "URL of the S3 server (default: AWS_ENDPOINT_URL, or Amazon S3)"};
constexpr Flag kGenerationFlag{"generation", FlagKind::kString, "",
                               "use only this generation of the backup, as shown by backup list"};
constexpr Flag kWorkDirFlag{"work-dir", FlagKind::kString, "",
                            "directory for temporary databases (default: TMPDIR, or /var/tmp)"};

std::vector<Flag> backup_restore_flags(const Command& snapshot) {
  std::vector<Flag> flags;
  for (const Command& command : snapshot.commands) {
    if (command.name == "restore") flags = command.flags;
  }
  for (Flag& flag : flags) {
    if (flag.name == "bump-revision") {
      flag.initial = "1000000000";
      flag.help = "amount to add to the restored revision; 0 keeps the revision and its history";
    } else if (flag.name == "mark-compacted") {
      flag.help = "mark earlier revisions as compacted (implied unless --bump-revision is 0)";
    } else if (flag.name == "skip-hash-check") {
      flag.help = "do not compare the replayed data with the hashes that the members recorded";
    }
  }
  flags.push_back({"to-revision", FlagKind::kInt, "", "restore this revision"});
  flags.push_back({"to-time", FlagKind::kString, "",
                   "restore the state at this RFC 3339 time, such as 2026-03-01T12:00:00Z"});
  return flags;
}

}  // namespace

Command backup_commands(const Command& snapshot) {
  return {
      .name = "backup",
      .summary = "Lists, verifies and restores continuous backups",
      .details =
          "Reads the backup that members write with --backup-to. The source is a directory "
          "or s3://bucket/prefix. S3 credentials come from the AWS_* variables.",
      .shared_flags = {kGenerationFlag, kS3EndpointFlag},
      .commands = {
          {.name = "list",
           .arguments = "<source>",
           .summary = "Lists the revisions and times that can be restored",
           .run = run_backup_list,
           .word_count = 1},
          {.name = "restore",
           .arguments = "<source> --data-dir <directory> [options]",
           .summary = "Restores a backup into a new data directory",
           .details = "Restores the latest point of a backup, or the given time or revision, into "
                      "a new data directory. Restore every member before you start any of them. "
                      "Members that were restored to different points do not form a cluster.",
           .flags = backup_restore_flags(snapshot),
           .run = run_backup_restore,
           .word_count = 1},
          {.name = "verify",
           .arguments = "<source>",
           .summary = "Replays a backup and compares its hashes",
           .flags = {kWorkDirFlag},
           .run = run_backup_verify,
           .word_count = 1},
      }};
}

Command rollback_command() {
  return {.name = "rollback",
          .arguments = "<key> --to-revision <revision> [options]",
          .summary = "Reverts keys to an earlier revision",
          .details =
              "Reverts keys in a running cluster: restores deleted and modified keys, and "
              "deletes keys that were created since. Prints the changes, and applies them only "
              "with --yes.\n\nKeys that another client changes meanwhile are skipped. An "
              "interrupted rollback can be run again.",
          .flags = {{"to-revision", FlagKind::kInt, "", "revision to revert to", 0, true},
                    {"prefix", FlagKind::kBool, "", "revert all keys with this prefix"},
                    {"yes", FlagKind::kBool, "", "apply the changes"},
                    {"if-unchanged-since", FlagKind::kInt, "",
                     "skip keys that changed after this revision (default: the current one)"},
                    {"detach-expired-leases", FlagKind::kBool, "",
                     "restore keys whose lease no longer exists as permanent keys"},
                    {"from", FlagKind::kString, "",
                     "read the old keys from this backup, a directory or s3://bucket/prefix"},
                    kGenerationFlag,
                    kS3EndpointFlag,
                    kWorkDirFlag},
          .run = run_rollback,
          .word_count = 1};
}

}  // namespace gatehouse::ctl
