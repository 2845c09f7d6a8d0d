#include "ctl/commands/command_table.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

std::vector<Flag> load_flags(std::string_view prefix) {
  return {{"load", kString, "s", "workload size: s, m, l or xl"},
          {"prefix", kString, prefix, "prefix of the keys that are written"},
          {"auto-compact", kBool, "", "compact when done"},
          {"auto-defrag", kBool, "", "defragment when done"}};
}

Command check_commands() {
  return {
      .name = "check",
      .summary = "Checks a cluster, disk, data directory or snapshot",
      .commands = {
          {.name = "data-dir",
           .arguments = "<data directory>",
           .summary = "Verifies a stopped member's files and suggests how to recover from damage",
           .flags = {{"wal-dir", kString, "", "WAL directory (default: inside the data directory)"},
                     lock_flag()},
           .run = run_check_data_directory},
          {.name = "datascale",
           .arguments = "[options]",
           .summary = "Measures the first endpoint's memory use with 10k, 100k, 1M or 3M keys",
           .flags = load_flags("/etcdctl-check-datascale/"),
           .run = run_check_datascale,
           .max_words = 0},
          {.name = "disk",
           .arguments = "<directory>",
           .summary = "Checks whether a disk syncs fast enough for the WAL",
           .details = "Writes 22 MB to a temporary file in the directory, calling fdatasync after "
                      "every 2,300 bytes. Prints the sync rate and latency percentiles. Fails "
                      "unless the 99th percentile is below 10 ms.",
           .run = run_check_disk},
          {.name = "perf",
           .arguments = "[options]",
           .summary = "Tests one minute of writes at 150, 1000, 8000 or 15000 per second",
           .flags = load_flags("/etcdctl-check-perf/"),
           .run = run_check_perf,
           .max_words = 0},
          {.name = "snapshot",
           .arguments = "<filename>",
           .summary = "Verifies a snapshot file and suggests how to recover from damage",
           .flags = {lock_flag()},
           .run = run_check_snapshot},
      }};
}

Command service_commands() {
  const Flag instance{"instance", kString, "",
                      "instance name (default: derived from the host name)"};
  const Flag host{"host", kBool, "", "all services of this host, including those added later"};
  const Flag remote{"remote", kString, "",
                    "all services of another host, given by name or address, through --proxy or "
                    "--endpoints"};
  const Flag remote_prefix{"dns-prefix", kString, "",
                           "with --remote, the proxies' --dns-prefix (default /skydns)"};
  const Flag reason{"reason", kString, "", "explanation shown by service list --cluster"};
  return {
      .name = "service",
      .summary = "Manages this host's services through the local proxy",
      .shared_flags = {{"proxy", kString, "127.0.0.1:23790",
                        "address of the local proxy; without credentials, the packaged proxy's "
                        "socket is preferred"}},
      .commands = {
          {.name = "add",
           .arguments = "<name>",
           .summary = "Adds a service, which is registered while its health check passes",
           .flags =
               {{"port", kString, "", "port that the service listens on"},
                instance,
                {"address", kString, "", "address that clients connect to (default: this host)"},
                {"check", kString, "tcp",
                 "health check: tcp, http[:PATH], https[:PATH], an HTTP URL, grpc[:SERVICE], "
                 "ttl:DURATION or "
                 "none"},
                {"check-address", kString, "", "address to check (default: --address)"},
                {"check-port", kString, "", "port to check (default: --port)"},
                {"check-status", kString, "", "HTTP statuses that pass (default 200-299)"},
                {"check-header", kStrings, "", "request header of the check, as NAME:VALUE"},
                {"check-tls", kBool, "", "use TLS for a tcp or grpc check"},
                {"check-ca-file", kString, "", "absolute path of the CA bundle for a TLS check"},
                {"check-server-name", kString, "", "name to verify in the service's certificate"},
                {"interval", kString, "", "interval between health checks (default 2s)"},
                {"timeout", kString, "", "health check timeout (default 2s)"},
                {"rise", kString, "", "consecutive passed checks to become healthy (default 2)"},
                {"fall", kString, "", "consecutive failed checks to become unhealthy (default 3)"},
                {"remove-after", kString, "",
                 "remove the service once it has been failing this long"},
                {"keep-if-lost", kString, "",
                 "after this host's lease has expired, let others use the instance for up to this "
                 "long"},
                {"priority", kString, "", "SRV record priority (default 10)"},
                {"weight", kString, "", "SRV record weight (default 100)"},
                {"ttl", kString, "", "DNS record TTL, in seconds or as a duration (default 5)"},
                {"text", kString, "", "TXT record content"},
                {"meta", kStrings, "", "metadata, as KEY=VALUE"},
                {"tags", kString, "", "comma-separated tags"}},
           .run = run_service_add,
           .word_count = 1},
          {.name = "drain",
           .arguments = "<name> | --host | --remote <host>",
           .summary = "Deregisters a service, or the whole host, until it is resumed",
           .flags = {instance,
                     reason,
                     host,
                     remote,
                     remote_prefix,
                     {"min-healthy", FlagKind::kUint, "0",
                      "refuse to drain a registered instance unless this many others stay healthy"},
                     {"wait", kBool, "", "also wait until DNS caches have forgotten the instance"},
                     {"until-restart", kBool, "",
                      "with --host, end the drain when the proxy next starts"}},
           .run = run_service_drain},
          {.name = "fail",
           .arguments = "<name>",
           .summary = "Fails a service's TTL check until the next pass",
           .flags = {instance, reason},
           .run = run_service_fail,
           .word_count = 1},
          {.name = "forget",
           .arguments = "<host>...",
           .summary =
               "Removes lost hosts, given by name or address, through --proxy or --endpoints",
           .flags = {{"service", kStrings, "", "forget only the instances of these services"},
                     {"dns-prefix", kString, "", "the proxies' --dns-prefix (default /skydns)"}},
           .run = run_service_forget},
          {.name = "hosts",
           .summary = "Lists the hosts of the cluster's services, through --proxy or --endpoints",
           .flags = {{"dns-prefix", kString, "",
                      "the key prefix (default: the proxy's, or /skydns)"}},
           .run = run_service_hosts,
           .word_count = 0},
          {.name = "list",
           .summary = "Lists services with their registration state, health and last check",
           .flags = {{"cluster", kBool, "",
                      "list the instances of all hosts, through --proxy or from --endpoints"},
                     {"service", kStrings, "", "with --cluster, list only these services"},
                     {"tag", kStrings, "", "with --cluster, require all of these tags"},
                     {"state", kStrings, "",
                      "with --cluster: healthy, failing, drained (by default these three), lost, "
                      "unregistered or all"},
                     {"dns-prefix", kString, "",
                      "with --cluster, the key prefix (default: the proxy's, or /skydns)"}},
           .run = run_service_list,
           .word_count = 0},
          {.name = "pass",
           .arguments = "<name>",
           .summary = "Refreshes a service's TTL check",
           .flags = {instance},
           .run = run_service_pass,
           .word_count = 1},
          {.name = "remove",
           .arguments = "<name>",
           .summary = "Removes a service that was added at run time",
           .flags = {instance},
           .run = run_service_remove,
           .word_count = 1},
          {.name = "resume",
           .arguments = "<name> | --host | --remote <host>",
           .summary = "Registers a drained service or host again",
           .flags = {instance,
                     host,
                     remote,
                     remote_prefix,
                     {"wait", FlagKind::kBool, "",
                      "fail unless the checks pass within two minutes, or --command-timeout if it "
                      "is set"}},
           .run = run_service_resume},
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
       .summary = "Prints help for a command",
       .run = run_help},
      {.name = "import-v2",
       .arguments = "[options]",
       .summary = "Imports v2 keys from a stopped etcd's data directory into a cluster",
       .details = "Imports the separate v2 store of etcd 3.5 or older into the cluster's v3 store, "
                  "where members and proxies with --enable-v2 serve it.\n\nUse the directory of a "
                  "stopped etcd, a copy, or one that migrate directory has converted; it is not "
                  "modified. Existing keys are not overwritten, so the command is safe to repeat.",
       .flags = {{"data-dir", kString, "", "the data directory of etcd 3.4 or 3.5", 0, true},
                 {"wal-dir", kString, "", "WAL directory (default: inside the data directory)"},
                 {"prefix", kString, "/v2", "the servers' --v2-key-prefix"},
                 {"dry-run", kBool, "",
                  "report what would be imported without contacting a cluster"}},
       .run = run_import_v2,
       .word_count = 0},
      {.name = "make-mirror",
       .arguments = "[options] <destination>",
       .summary = "Continuously replicates keys to another cluster",
       .flags = {{"prefix", kString, "", "replicate only keys with this prefix"},
                 {"rev", kInt, "0", "revision to start at (0 copies all existing keys first)"},
                 {"max-txn-ops", kUint, "128", "maximum number of operations per transaction"},
                 {"dest-prefix", kString, "",
                  "replace --prefix with this prefix at the destination"},
                 {"no-dest-prefix", kBool, "", "strip --prefix at the destination"},
                 {"dest-cert", kString, "", "client certificate presented to the destination"},
                 {"dest-key", kString, "", "private key for --dest-cert"},
                 {"dest-cacert", kString, "", "CA bundle for verifying the destination"},
                 {"dest-insecure-transport", kBool, "true",
                  "connect to the destination without TLS"},
                 {"dest-user", kString, "", "name[:password] at the destination"},
                 {"dest-password", kString, "", "password at the destination"}},
       .run = run_make_mirror},
      {.name = "man",
       .arguments = "[directory]",
       .summary = "Prints the manual page, or writes all manual pages to a directory",
       .run = run_man,
       .max_words = 1},
      {.name = "options", .summary = "Prints the global flags", .run = run_options, .max_words = 0},
      service_commands(),
      {.name = "version", .summary = "Prints the version", .run = run_version, .max_words = 0},
  };
}

}  // namespace gatehouse::ctl
