// changes: prints past changes, and the commands that undo the largest bursts.
#include <cstdio>

#include "ctl/cli/invocation.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_changes.h"
#include "ctl/offline/backup_keys.h"
#include "ctl/transfer/bursts.h"
#include "ctl/transfer/cluster_changes.h"
#include "ctl/transfer/cluster_keys.h"
#include "ctl/transfer/commands.h"
#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

// By Burst::kind.
constexpr const char* kOperationNames[] = {"create", "update", "delete", "change"};

std::string lease_name(int64_t lease) {
  return lease == 0 ? "none" : hex16(static_cast<uint64_t>(lease));
}

void print_change(Output& out, const KeyChange& change) {
  const mvccpb::KeyValue& before = change.event.prev_kv();
  const mvccpb::KeyValue& after = change.event.kv();
  const mvccpb::KeyValue& shown = change.operation() == KeyChange::kDelete ? before : after;
  const bool update = change.operation() == KeyChange::kUpdate;
  const std::vector<std::string> diff = update ? diff_values(before.value(), after.value(), out.hex)
                                               : std::vector{value_excerpt(shown.value(), out.hex)};
  std::string line = std::to_string(change.revision()) + "  ";
  if (change.time_ms != 0)
    line += (change.recorded_late ? "<=" : "") + format_backup_time(change.time_ms) + "  ";
  line += kOperationNames[change.operation()];
  line += "  " + (out.hex ? hex_escapes(after.key()) : go_quote(after.key())) + ": " + diff[0];
  if (update && before.lease() != after.lease()) {
    line += " (lease " + lease_name(before.lease()) + " -> " + lease_name(after.lease()) + ")";
  } else if (shown.lease() != 0) {
    line += " (lease " + lease_name(shown.lease()) + ")";
  }
  out.line(line);
  for (size_t i = 1; i < diff.size(); ++i) out.line("    " + diff[i]);
}

void print_change_json(Output& out, const KeyChange& change) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("revision", change.revision());
  if (change.time_ms != 0) json.field("time", format_backup_time(change.time_ms));
  if (change.recorded_late) json.field("recorded_late", true);
  json.field("operation", kOperationNames[change.operation()]);
  write_bytes_field(json, "key", change.event.kv().key());
  const auto write_state = [&json](const std::string& prefix, const mvccpb::KeyValue& pair) {
    write_bytes_field(json, prefix + "value", pair.value());
    if (pair.lease() != 0) json.field(prefix + "lease", lease_name(pair.lease()));
  };
  if (change.operation() != KeyChange::kDelete) write_state("", change.event.kv());
  if (change.event.has_prev_kv()) write_state("prev_", change.event.prev_kv());
  out.line(json.end_object().take());
}

// The flags that lead another command to the same cluster and backup, without secrets.
std::string repeated_flags(const Invocation& in, const std::string& generation) {
  // A restored cluster can reuse the numbers of these revisions for other writes.
  std::string text =
      generation.empty() ? "" : " --base-in-backup --generation=" + shell_word(generation);
  for (const std::string name :
       {"from", "s3-endpoint", "work-dir", "endpoints", "discovery-srv", "discovery-srv-name",
        "cacert", "cert", "key", "insecure-transport", "insecure-discovery",
        "insecure-skip-tls-verify", "user"}) {
    // Giving both a flag and its variable is an error.
    if (!in.on_command_line(name)) continue;
    std::string value = in.flags.printed(name);
    if (name == "endpoints") value = value.substr(1, value.size() - 2);
    if (name == "user") value = value.substr(0, value.find(':'));
    text += " --" + name + "=" + shell_word(value);
  }
  return text;
}

// With the burst's last revision as its base, the rollback keeps all later writes.
std::string undo_command(const Invocation& in, const Burst& burst, const std::string& source) {
  const std::string key =
      burst.prefix.substr(0, burst.prefix.find('\0'));  // no argument holds a NUL
  const bool prefix = in.flags.boolean("prefix") && (burst.keys > 1 || key != burst.prefix);
  const std::string flags = std::string(prefix ? " --prefix" : "") + " --to-revision " +
                            std::to_string(burst.revisions.first - 1) + " --if-unchanged-since " +
                            std::to_string(burst.revisions.last) + source;
  return shell_word(in.program) + " rollback" +
         (key.starts_with('-') ? flags + " -- " + shell_word(key) : " " + shell_word(key) + flags);
}

std::string describe_revisions(RevisionSpan span) {
  if (span.first > span.last) return "after revision " + std::to_string(span.last);
  if (span.first == span.last) return "at revision " + std::to_string(span.last);
  return "in revisions " + std::to_string(span.first) + " to " + std::to_string(span.last);
}

void print_change_summary(Invocation& in, uint64_t changes, RevisionSpan span,
                          const std::vector<Burst>& bursts, const std::string& source) {
  if (changes == 0) {
    in.out.line("No changes " + describe_revisions(span) + "." +
                (in.flags.boolean("prefix")
                     ? ""
                     : " For all keys that start with this one, add --prefix."));
    return;
  }
  if (!in.flags.boolean("summary")) in.out.line();
  in.out.line(count_of(changes, "change") + " " + describe_revisions(span) +
              ". The largest bursts, oldest first, and the commands that undo them:");
  for (const Burst& burst : bursts) {
    in.out.line(count_of(burst.keys, "key") + " " + kOperationNames[burst.kind] + "d " +
                describe_revisions(burst.revisions) +
                (burst.first_ms == 0 ? "" : " (" + format_backup_time(burst.first_ms) + ")") +
                (burst.includes_others()
                     ? "; the command also reverts other changes in those revisions"
                     : ""));
    in.out.line("    " + undo_command(in, burst, source));
  }
}

void print_change_summary_json(Invocation& in, uint64_t changes, RevisionSpan span,
                               const std::vector<Burst>& bursts, const std::string& source) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object()
      .field("changes", changes)
      .field("first_revision", span.first)
      .field("last_revision", span.last);
  json.key("bursts").begin_array();
  for (const Burst& burst : bursts) {
    json.begin_object().field("operation", kOperationNames[burst.kind]).field("keys", burst.keys);
    json.field("first_revision", burst.revisions.first)
        .field("last_revision", burst.revisions.last);
    if (burst.first_ms != 0) json.field("time", format_backup_time(burst.first_ms));
    if (burst.includes_others()) json.field("undo_reverts_others", true);
    json.field("undo", undo_command(in, burst, source)).end_object();
  }
  in.out.line(json.end_array().end_object().take());
}

Exit run_changes(Invocation& in) {
  CTL_RETURN_IF_FAILED(check_point_flags(in.flags, "since"));
  CTL_RETURN_IF_FAILED(check_point_flags(in.flags, "to"));
  const RevisionSpan wanted{in.flags.integer("since-revision"), in.flags.integer("to-revision")};
  if (wanted.last > 0 && wanted.first > wanted.last)
    return bad_arguments("--since-revision is after --to-revision");
  const bool offline = in.flags.given("from");
  CTL_RETURN_IF_FAILED(offline ? in.prepare_output() : in.connect());
  const bool json = in.out.format == Format::kJson;
  if (!json && in.out.format != Format::kSimple) return unsupported(in.out.format);

  const bool lists = !in.flags.boolean("summary");
  BurstFinder bursts;
  uint64_t changes = 0;
  const TakeChange take = [&](const KeyChange& change) {
    ++changes;
    bursts.add(change);
    if (lists) (json ? print_change_json : print_change)(in.out, change);
    return std::ferror(stdout) == 0 ? Status() : unavailable("the list is incomplete");
  };
  const etcdserverpb::RangeRequest range = range_of_key(in.words[0], in.flags.boolean("prefix"));
  std::string generation;
  const Result<RevisionSpan> span = offline
                                        ? read_backup_changes(in, range, take, generation)
                                        : read_cluster_changes(in.client(), range, wanted, take);
  if (!span.ok())
    return failed(span.status(), std::ferror(stdout) == 0 ? kExitError : kExitInputOutput);
  (json ? print_change_summary_json : print_change_summary)(in, changes, *span, bursts.finish(),
                                                            repeated_flags(in, generation));
  return {};
}

}  // namespace

Command changes_command() {
  return {
      .name = "changes",
      .arguments = "<key> [options]",
      .summary = "Lists past changes of a key or prefix",
      .details =
          "Lists the changes that the cluster has not compacted, or those in a backup, oldest "
          "first. A summary shows the largest bursts and the rollback command that undoes each. "
          "This command only reads.",
      .flags = {{"prefix", FlagKind::kBool, "", "list the changes of all keys with this prefix"},
                {"summary", FlagKind::kBool, "", "print only the summary"},
                {"since-revision", FlagKind::kInt, "",
                 "first revision to list (default: the oldest)"},
                {"to-revision", FlagKind::kInt, "", "last revision to list (default: the latest)"},
                {"since-time", FlagKind::kString, "", "RFC 3339 time to start at; requires --from"},
                {"to-time", FlagKind::kString, "", "RFC 3339 time to end at; requires --from"},
                {"from", FlagKind::kString, "",
                 "read this backup, a directory or s3://bucket/prefix, instead of the cluster"},
                kGenerationFlag,
                kS3EndpointFlag,
                kWorkDirFlag},
      .run = run_changes,
      .word_count = 1,
      .full_name_only = true};
}

}  // namespace gatehouse::ctl
