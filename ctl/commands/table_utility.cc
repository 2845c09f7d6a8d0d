#include "ctl/commands/command_table.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

std::vector<Flag> load_flags(std::string_view prefix) {
  return {{"load", kString, "s", "s, m, l or xl"},
          {"prefix", kString, prefix, "prefix of the keys that are written"},
          {"auto-compact", kBool, "", "compact when done"},
          {"auto-defrag", kBool, "", "defragment when done"}};
}

Command check_commands() {
  return {
      .name = "check",
      .summary = "Tests of a cluster, a disk, a data directory, a backup",
      .commands = {
          {.name = "data-dir",
           .arguments = "<data directory>",
           .summary = "Reads all of a stopped member's files; names what is broken and the way out",
           .flags = {{"wal-dir", kString, "",
                      "directory of the log (default: in the data directory)"},
                     lock_flag()},
           .run = run_check_data_directory},
          {.name = "datascale",
           .arguments = "[options]",
           .summary = "How much memory keys take on the first endpoint (10 k, 100 k, 1 M, 3 M)",
           .flags = load_flags("/etcdctl-check-datascale/"),
           .run = run_check_datascale},
          {.name = "disk",
           .arguments = "<directory>",
           .summary = "Whether a disk syncs fast enough for a member's log",
           .details =
               "Writes 22 MB in pieces of 2,300 bytes, each followed by fdatasync, to a file in "
               "the directory, and removes it. Prints how many a second, and percentiles of "
               "the syncs; fails when the 99th is not below 10 ms, which is what a member's "
               "disk should do.",
           .run = run_check_disk},
          {.name = "perf",
           .arguments = "[options]",
           .summary = "A minute of writes at a fixed rate (150/s, 1000/s, 8000/s, 15000/s)",
           .flags = load_flags("/etcdctl-check-perf/"),
           .run = run_check_perf},
          {.name = "snapshot",
           .arguments = "<filename>",
           .summary = "Reads all of a backup; names what is broken and the way out",
           .flags = {lock_flag()},
           .run = run_check_snapshot},
      }};
}

Command service_commands() {
  const Flag instance{"instance", kString, "",
                      "which of several of this name (default: the host's name)"};
  return {.name = "service",
          .summary = "The services of this host, at its proxy",
          .shared_flags = {{"proxy", kString, "127.0.0.1:23790", "the proxy of this host"}},
          .commands = {
              {.name = "add",
               .arguments = "<name>",
               .summary = "Declares a service; it is in the cluster while its checks pass",
               .flags = {{"port", kString, "", "where it listens"},
                         instance,
                         {"address", kString, "", "where clients connect (default: this host)"},
                         {"check", kString, "tcp", "tcp, http[:PATH], grpc[:SERVICE] or none"},
                         {"interval", kString, "", "between checks (default 2s)"},
                         {"timeout", kString, "", "of a check (default 2s)"},
                         {"rise", kString, "", "passed checks that make it healthy (default 2)"},
                         {"fall", kString, "", "failed checks that make it unhealthy (default 3)"},
                         {"priority", kString, "", "of its SRV record (default 10)"},
                         {"weight", kString, "", "of its SRV record (default 100)"},
                         {"ttl", kString, "", "seconds that DNS clients remember it (default 5)"},
                         {"text", kString, "", "of its TXT record"},
                         {"tags", kString, "", "several by comma"}},
               .run = run_service_add,
               .word_count = 1},
              {.name = "drain",
               .arguments = "<name>",
               .summary = "Takes a service out of the cluster until it is resumed",
               .flags = {instance},
               .run = run_service_drain,
               .word_count = 1},
              {.name = "list",
               .summary = "Lists them: registered or not, health, since when, the last check",
               .run = run_service_list,
               .word_count = 0},
              {.name = "remove",
               .arguments = "<name>",
               .summary = "Removes a service that was added",
               .flags = {instance},
               .run = run_service_remove,
               .word_count = 1},
              {.name = "resume",
               .arguments = "<name>",
               .summary = "Ends a drain",
               .flags = {instance},
               .run = run_service_resume,
               .word_count = 1},
          }};
}

}  // namespace

std::vector<Command> utility_commands() {
  return {
      check_commands(),
      {.name = "completion",
       .arguments = "[bash|zsh|fish]",
       .summary = "Prints a shell's completion script",
       .details =
           "Prints a shell's completion script:\n\n"
           "  bash   source <(gatehousectl completion bash)\n"
           "  zsh    gatehousectl completion zsh > \"${fpath[1]}/_gatehousectl\"\n"
           "  fish   gatehousectl completion fish > ~/.config/fish/completions/gatehousectl.fish",
       .run = run_completion,
       .word_count = 1,
       .choices = {"bash", "zsh", "fish"}},
      {.name = "help",
       .arguments = "[command]",
       .summary = "Prints help of a command",
       .run = run_help},
      {.name = "import-v2",
       .arguments = "[options]",
       .summary = "Puts the v2 keys of a stopped etcd's data directory into a cluster",
       .details =
           "Puts the keys of the v2 API, which etcd 3.5 and older keep apart, into the cluster's "
           "v3 store, where members and proxies with --enable-v2 serve them.\n\n"
           "The directory is that of a stopped member, or a copy; it is only read. What the "
           "cluster has already stays as it is, so the command can be run again.",
       .flags = {{"data-dir", kString, "", "the data directory of etcd 3.4 or 3.5", 0, true},
                 {"wal-dir", kString, "", "its log, where that is elsewhere"},
                 {"prefix", kString, "/v2", "the servers' --v2-key-prefix"},
                 {"dry-run", kBool, "", "says what there is, and asks no cluster"}},
       .run = run_import_v2,
       .word_count = 0},
      {.name = "make-mirror",
       .arguments = "[options] <destination>",
       .summary = "Copies keys to another cluster, and goes on as they change",
       .flags = {{"prefix", kString, "", "only keys with this prefix"},
                 {"rev", kInt, "0", "only changes from this revision on (0: all keys first)"},
                 {"max-txn-ops", kUint, "128", "how many changes one transaction has at most"},
                 {"dest-prefix", kString, "",
                  "prefix at the destination, in place of the source's"},
                 {"no-dest-prefix", kBool, "", "no prefix at the destination"},
                 {"dest-cert", kString, "", "file with the certificate for the destination"},
                 {"dest-key", kString, "", "file with its key"},
                 {"dest-cacert", kString, "", "file with the authorities for the destination"},
                 {"dest-insecure-transport", kBool, "true", "no TLS to the destination"},
                 {"dest-user", kString, "", "name[:password] at the destination"},
                 {"dest-password", kString, "", "password at the destination"}},
       .run = run_make_mirror},
      {.name = "man",
       .arguments = "[directory]",
       .summary = "Prints the manual page, or writes those of all commands to a directory",
       .run = run_man},
      {.name = "options", .summary = "Prints the flags that every command has", .run = run_options},
      service_commands(),
      {.name = "version", .summary = "Prints the version", .run = run_version},
  };
}

}  // namespace gatehouse::ctl
