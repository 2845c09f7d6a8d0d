#include "ctl/commands/backup_commands.h"
#include "ctl/commands/command_table.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

Command member_commands() {
  const Flag peer_urls{"peer-urls", kString, "", "comma-separated peer URLs of the member"};
  return {
      .name = "member",
      .summary = "Manages cluster membership",
      .commands = {
          {.name = "add",
           .arguments = "<name> [options]",
           .summary = "Adds a member and prints the settings to start it with",
           .flags = {peer_urls, {"learner", kBool, "", "add the member as a non-voting learner"}},
           .run = run_member_add},
          {.name = "list",
           .summary = "Lists the members",
           .details = "Lists the members: id, status, name, peer URLs, client URLs, and whether it "
                      "is a learner.",
           .flags = {{"consistency", kString, "l",
                      "read consistency: linearizable (l) or serializable (s)"}},
           .run = run_member_list,
           .max_words = 0},
          {.name = "promote",
           .arguments = "<memberID>",
           .summary = "Promotes a learner to a voting member",
           .run = run_member_promote},
          {.name = "remove",
           .arguments = "<memberID>",
           .summary = "Removes a member",
           .run = run_member_remove},
          {.name = "update",
           .arguments = "<memberID> [options]",
           .summary = "Changes a member's peer URLs",
           .flags = {peer_urls},
           .run = run_member_update},
      }};
}

Command endpoint_commands() {
  return {
      .name = "endpoint",
      .summary = "Queries individual endpoints",
      .shared_flags = {{"cluster", kBool, "", "use all endpoints in the cluster's member list"}},
      .commands = {
          {.name = "hashkv",
           .summary = "Prints a hash of each endpoint's key-value history",
           .flags = {{"rev", kInt, "0", "last revision to hash (0 means the latest)"}},
           .run = run_endpoint_hashkv,
           .max_words = 0},
          {.name = "health",
           .summary = "Checks that each endpoint serves a linearizable read and has no alarms",
           .run = run_endpoint_health,
           .max_words = 0},
          {.name = "status",
           .summary = "Prints each endpoint's status",
           .details =
               "Prints each endpoint's status: endpoint, id, version, storage version, size of "
               "the database, size in use, percentage not in use, quota, is leader, is learner, "
               "raft term, raft index, raft applied index, errors, downgrade target, "
               "downgrade enabled.",
           .run = run_endpoint_status,
           .max_words = 0},
      }};
}

Command snapshot_commands() {
  return {
      .name = "snapshot",
      .summary = "Saves, inspects and restores snapshots (backups)",
      .commands = {
          {.name = "restore",
           .arguments = "<filename> --data-dir <directory> [options]",
           .summary = "Restores a snapshot into a new data directory",
           .details = "Restores a snapshot into a new data directory. The file name - means stdin.",
           .flags = {{"data-dir", kString, "", "data directory to create (default: <name>.etcd)"},
                     {"wal-dir", kString, "", "WAL directory (default: inside the data directory)"},
                     {"name", kString, "default", "the member's name"},
                     {"initial-cluster", kString, "default=http://localhost:2380",
                      "members of the new cluster, as comma-separated name=peer-url pairs"},
                     {"initial-cluster-token", kString, "etcd-cluster", "the new cluster's token"},
                     {"initial-advertise-peer-urls", kString, "http://localhost:2380",
                      "the member's peer URLs"},
                     {"initial-memory-map-size", kUint, "10737418240",
                      "initial size of the database's memory map, in bytes"},
                     {"skip-hash-check", kBool, "",
                      "skip the integrity hash; required for a file copied from a data directory"},
                     {"bump-revision", kUint, "0", "amount to add to the snapshot's revision"},
                     {"mark-compacted", kBool, "",
                      "mark earlier revisions as compacted (required with --bump-revision)"},
                     lock_flag()},
           .run = run_snapshot_restore},
          {.name = "salvage",
           .arguments = "<data directory> <filename>",
           .summary = "Saves the intact data of a stopped, damaged member and lists what is lost",
           .flags = {{"wal-dir", kString, "", "WAL directory (default: inside the data directory)"},
                     lock_flag()},
           .run = run_snapshot_salvage},
          {.name = "save",
           .arguments = "<filename>",
           .summary = "Saves a snapshot from one endpoint to a file",
           .run = run_snapshot_save},
          {.name = "status",
           .arguments = "<filename>",
           .summary = "Prints a snapshot's hash, revision, key count and size",
           .flags = {lock_flag()},
           .run = run_snapshot_status},
      }};
}

Command migrate_commands() {
  const Flag wal_flag{"wal-dir", kString, "", "WAL directory (default: inside the data directory)"};
  return {
      .name = "migrate",
      .arguments = "--data-dir <directory> --target-version <X.Y>",
      .summary = "Migrates from etcd, or changes the storage version of a data directory",
      .details =
          "Changes the storage version of a stopped member's data directory, like etcdutl migrate.",
      .flags = {{.name = "data-dir", .help = "data directory to migrate", .required = true},
                {.name = "target-version",
                 .help = "target storage version, 3.5 or later",
                 .required = true},
                {"force", kBool, "", "set the version even if the data may be incompatible"},
                lock_flag()},
      .commands =
          {
              {.name = "check",
               .summary = "Checks whether a running cluster can migrate to Gatehouse",
               .details = "Checks whether a running cluster can migrate to Gatehouse and reports "
                          "what to fix first. It checks versions, sizes, data, authentication, "
                          "alarms and flags, and changes nothing.",
               .flags = {{"config-file", kString, "", "also check this member configuration file"},
                         {"environment-file", kString, "",
                          "also check this file of ETCD_* variables, such as /etc/default/etcd"}},
               .run = run_migrate_check,
               .word_count = 0},
              {.name = "directory",
               .arguments = "<data directory>",
               .summary = "Converts the data directory of a stopped etcd 3.4 or later",
               .details = "Converts the data directory of a stopped etcd 3.4 or 3.5 to storage "
                          "version 3.6, saves its v2 keys for import-v2, and reports the changes. "
                          "Keep a copy of the directory until the cluster is running again.",
               .flags = {wal_flag,
                         {"dry-run", kBool, "",
                          "convert a temporary copy, created inside the data directory"},
                         lock_flag()},
               .run = run_migrate_directory},
          },
      .run = run_migrate,
      .word_count = 0};
}

Command downgrade_commands() {
  return {.name = "downgrade",
          .summary = "Prepares a cluster for an older release",
          .commands = {
              {.name = "cancel",
               .summary = "Cancels a downgrade",
               .run = run_downgrade_cancel,
               .max_words = 0},
              {.name = "enable",
               .arguments = "<TARGET_VERSION>",
               .summary = "Starts a downgrade",
               .run = run_downgrade_enable},
              {.name = "validate",
               .arguments = "<TARGET_VERSION>",
               .summary = "Checks whether a downgrade can start",
               .run = run_downgrade_validate},
          }};
}

}  // namespace

std::vector<Command> maintenance_commands() {
  return {
      {.name = "alarm",
       .summary = "Lists or clears alarms",
       .commands = {{.name = "disarm", .summary = "Clears all alarms", .run = run_alarm_disarm},
                    {.name = "list", .summary = "Lists the alarms", .run = run_alarm_list}}},
      backup_commands(snapshot_commands()),
      {.name = "defrag",
       .summary = "Defragments the endpoints' databases to release unused disk space",
       .flags = {{"cluster", kBool, "", "use all endpoints in the cluster's member list"},
                 {"data-dir", kString, "",
                  "defragment this stopped member's data directory instead"},
                 lock_flag()},
       .run = run_defrag,
       .max_words = 0},
      downgrade_commands(),
      endpoint_commands(),
      {.name = "hashkv",
       .arguments = "<filename>",
       .summary = "Prints a hash of the key-value history in a snapshot",
       .flags = {{"rev", kInt, "0", "last revision to hash (0 means the latest)"}, lock_flag()},
       .run = run_hashkv,
       .word_count = 1},
      member_commands(),
      migrate_commands(),
      {.name = "move-leader",
       .arguments = "<transferee-member-id>",
       .summary = "Transfers leadership to another member",
       .run = run_move_leader},
      rollback_command(),
      snapshot_commands(),
  };
}

}  // namespace gatehouse::ctl
