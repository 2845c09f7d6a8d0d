#include "ctl/commands/diagnostics.h"

namespace gatehouse::ctl {

std::vector<Command> diagnostic_commands() {
  return {
      {.name = "doctor",
       .summary = "Checks the health of a cluster and suggests remedies",
       .details = "Checks quorum, lag, disks, quota, alarms, hashes, TLS, authentication and "
                  "backups of a Gatehouse or etcd cluster. It changes nothing, and exits with 1 if "
                  "it finds a "
                  "problem.",
       .flags = {{"skip-hashes", FlagKind::kBool, "",
                  "do not compare hashes, for which each member reads its whole database"}},
       .run = run_doctor,
       .word_count = 0},
      {.name = "du",
       .arguments = "[prefix]",
       .summary = "Shows keys, live bytes and history bytes by prefix",
       .details =
           "Shows keys, live bytes and history bytes by prefix. History is what a compaction "
           "would remove. One member reads its whole database. Requires the root role.",
       .flags = {{"depth", FlagKind::kUint, "1", "levels of \"/\" to show below the prefix"},
                 {"limit", FlagKind::kUint, "20", "rows to show (at most 1000)"}},
       .run = run_du},
      {.name = "top",
       .summary = "Shows requests, bytes and watches by client, user and key prefix",
       .details =
           "Shows the recent requests and bytes, and the open watches, of the whole cluster by "
           "client, user and key prefix. A proxy adds its own traffic, including what its "
           "mirrors answered. Requires the root role.",
       .flags = {{"limit", FlagKind::kUint, "10", "rows per table (at most 1000)"},
                 {"sort", FlagKind::kString, "requests",
                  "order: requests, bytes, watches, written or leases"},
                 {"window", FlagKind::kDuration, "1m0s",
                  "how far to look back (at most 1m at a member, and 2h at a proxy)"}},
       .run = run_top,
       .word_count = 0},
  };
}

}  // namespace gatehouse::ctl
