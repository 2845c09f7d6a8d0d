#include "ctl/commands/command_table.h"
#include "ctl/commands/families.h"
#include "ctl/commands/kv.h"

namespace gatehouse::ctl {
namespace {

using enum FlagKind;

Command lease_commands() {
  return {
      .name = "lease",
      .summary = "Manages leases",
      .commands = {
          {.name = "grant",
           .arguments = "<ttl>",
           .summary = "Creates a lease with a TTL in seconds",
           .run = run_lease_grant},
          {.name = "keep-alive",
           .arguments = "[options] <leaseID>",
           .summary = "Renews a lease until interrupted",
           .flags = {{"once", kBool, "", "renew once and exit"}},
           .run = run_lease_keep_alive},
          {.name = "list", .summary = "Lists the leases", .run = run_lease_list, .max_words = 0},
          {.name = "revoke",
           .arguments = "<leaseID>",
           .summary = "Revokes a lease and deletes its keys",
           .run = run_lease_revoke},
          {.name = "timetolive",
           .arguments = "<leaseID> [options]",
           .summary = "Shows a lease's granted and remaining TTL",
           .flags = {{"keys", kBool, "", "also list the keys attached to the lease"}},
           .run = run_lease_timetolive},
      }};
}

constexpr const char* kTxnDetails =
    R"(Reads a transaction from stdin in three sections: comparisons, requests to run if all are
true, and requests to run otherwise. End each section with an empty line.

  value("color") = "red"
  version("color") > "0"

  put color green
  get color

  get color

A comparison is TARGET("key") OPERATOR "value". TARGET is version (ver), create (c), mod (m),
value (val) or lease; OPERATOR is =, !=, > or <. Lease IDs are hexadecimal. Double-quoted strings
accept Go escape sequences. Requests are put, get and del, with their usual flags.)";

constexpr const char* kPutDetails =
    R"(Writes a key. Put '--' before a value that starts with '-'. If the value is omitted, it is
read from stdin:

  gatehousectl put key -- -1
  gatehousectl put key < file)";

constexpr const char* kWatchDetails =
    R"(Prints the events for a key, range or prefix. A command after '--' is run for each
event, with ETCD_WATCH_REVISION, ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE in its
environment. Without arguments, ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END select the keys.

With -i, each input line is `watch [options] <key> [range_end] [-- command]` or `progress`.)";

}  // namespace

const std::vector<Flag>& get_flags() {
  static const std::vector<Flag> kFlags = {
      {"consistency", kString, "l", "read consistency: linearizable (l) or serializable (s)"},
      {"order", kString, "", "sort order: ASCEND or DESCEND"},
      {"sort-by", kString, "", "sort field: CREATE, KEY, MODIFY, VALUE or VERSION"},
      {"limit", kInt, "0", "maximum number of keys to return (0 means unlimited)"},
      {"prefix", kBool, "", "match all keys that start with the given key"},
      {"from-key", kBool, "", "match all keys greater than or equal to the given key"},
      {"rev", kInt, "0", "revision to read at (0 means the latest)"},
      {"keys-only", kBool, "", "return keys without values"},
      {"count-only", kBool, "", "return only the number of keys (requires --write-out=fields)"},
      {"print-value-only", kBool, "", "print only values (requires --write-out=simple)"},
      {"min-create-rev", kInt, "0", "only keys created at or after this revision"},
      {"max-create-rev", kInt, "0", "only keys created at or before this revision"},
      {"min-mod-rev", kInt, "0", "only keys last modified at or after this revision"},
      {"max-mod-rev", kInt, "0", "only keys last modified at or before this revision"},
      {"stream", kBool, "", "stream the response in chunks"},
  };
  return kFlags;
}

const std::vector<Flag>& put_flags() {
  static const std::vector<Flag> kFlags = {
      {"lease", kString, "0", "lease to attach the key to, in hexadecimal"},
      {"prev-kv", kBool, "", "also print the previous key-value pair"},
      {"ignore-value", kBool, "", "keep the key's current value"},
      {"ignore-lease", kBool, "", "keep the key's current lease"},
  };
  return kFlags;
}

const std::vector<Flag>& del_flags() {
  static const std::vector<Flag> kFlags = {
      {"prefix", kBool, "", "match all keys that start with the given key"},
      {"from-key", kBool, "", "match all keys greater than or equal to the given key"},
      {"prev-kv", kBool, "", "print the deleted key-value pairs"},
      {"range", kBool, "", "confirm a range deletion and skip the warning delay"},
  };
  return kFlags;
}

std::vector<Command> key_value_commands() {
  return {
      {.name = "compaction",
       .arguments = "[options] <revision>",
       .summary = "Discards the history before a revision",
       .flags = {{"physical", kBool, "",
                  "wait until the old revisions are removed from the database"}},
       .run = run_compaction},
      {.name = "del",
       .arguments = "[options] <key> [range_end]",
       .summary = "Deletes a key or a range of keys",
       .flags = del_flags(),
       .run = run_del},
      {.name = "get",
       .arguments = "[options] <key> [range_end]",
       .summary = "Reads a key or a range of keys",
       .flags = get_flags(),
       .run = run_get},
      lease_commands(),
      {.name = "put",
       .arguments = "[options] <key> [value]",
       .summary = "Writes a key",
       .details = kPutDetails,
       .flags = put_flags(),
       .run = run_put},
      {.name = "txn",
       .arguments = "[options]",
       .summary = "Runs requests from stdin as one transaction",
       .details = kTxnDetails,
       .flags = {{"interactive", kBool, "", "prompt for each section", 'i'}},
       .run = run_txn},
      {.name = "watch",
       .arguments = "[options] [key or prefix] [range_end] [--] [command arg1 arg2 ...]",
       .summary = "Prints events as they happen, or runs a command for each",
       .details = kWatchDetails,
       .flags = {{"interactive", kBool, "", "read watch requests from stdin", 'i'},
                 {"prefix", kBool, "", "match all keys that start with the given key"},
                 {"rev", kInt, "0", "revision to start at (0 means new events only)"},
                 {"prev-kv", kBool, "", "also print the previous key-value pair"},
                 {"progress-notify", kBool, "", "request periodic progress notifications"}},
       .run = run_watch},
  };
}

}  // namespace gatehouse::ctl
