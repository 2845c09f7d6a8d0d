#include "ctl/commands/backup_commands.h"

namespace gatehouse::ctl {
namespace {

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
      .summary = "Lists, verifies, restores and prunes continuous backups",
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
          {.name = "prune",
           .arguments = "<source> [options]",
           .summary = "Deletes expired objects, or a whole generation",
           .details = "Applies the retention that the members recorded in the backup. Prints what "
                      "would remain, and deletes only with --yes. The last state of a history is "
                      "deleted only with --generation and --all.",
           .flags = {{"yes", FlagKind::kBool, "", "delete the objects"},
                     {"retention", FlagKind::kString, "",
                      "keep this period, such as 7d, instead of the recorded one"},
                     {"keep-daily", FlagKind::kUint, "",
                      "keep daily snapshots for this many days instead of the recorded number"},
                     {"keep-weekly", FlagKind::kUint, "",
                      "keep weekly snapshots for this many weeks instead of the recorded number"},
                     {"all", FlagKind::kBool, "",
                      "delete everything in the generation given by --generation"}},
           .run = run_backup_prune,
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
           .flags = {kWorkDirFlag,
                     {"max-age", FlagKind::kString, "",
                      "fail if the backup was last written longer ago than this, such as 1h"}},
           .run = run_backup_verify,
           .word_count = 1},
      }};
}

}  // namespace gatehouse::ctl
