// changes: prints past changes, and the commands that undo them.
#include <algorithm>
#include <cstdio>

#include "ctl/cli/invocation.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_changes.h"
#include "ctl/offline/backup_keys.h"
#include "ctl/transfer/change_index.h"
#include "ctl/transfer/cluster_changes.h"
#include "ctl/transfer/cluster_keys.h"
#include "ctl/transfer/commands.h"
#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

// By Burst::kind.
constexpr const char* kOperationNames[] = {"create", "update", "delete", "change"};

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
  line += describe_leases((update ? before : shown).lease(), shown.lease());
  out.line(change.user.empty() ? line : line + "  by " + go_quote(change.user));
  for (size_t i = 1; i < diff.size(); ++i) out.line("    " + diff[i]);
}

void print_change_json(Output& out, const KeyChange& change) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("revision", change.revision());
  if (change.time_ms != 0) json.field("time", format_backup_time(change.time_ms));
  if (change.recorded_late) json.field("recorded_late", true);
  if (!change.user.empty()) write_bytes_field(json, "user", change.user);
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

std::string undo_command(const Invocation& in, const Undo& undo, const std::string& source) {
  const std::string& key = undo.target;
  const bool prefix = in.flags.boolean("prefix") && undo.is_prefix;
  const std::string flags = std::string(prefix ? " --prefix" : "") + " --to-revision " +
                            std::to_string(undo.selected.revisions.first - 1) +
                            " --if-unchanged-since " + std::to_string(undo.base) + source;
  return shell_word(in.program) + " rollback" +
         (key.starts_with('-') ? flags + " -- " + shell_word(key) : " " + shell_word(key) + flags);
}

std::string describe_revisions(RevisionSpan span) {
  if (span.first > span.last) return "after revision " + std::to_string(span.last);
  if (span.first == span.last) return "at revision " + std::to_string(span.last);
  return "in revisions " + std::to_string(span.first) + " to " + std::to_string(span.last);
}

struct ChangeSummary {
  uint64_t changes = 0;
  RevisionSpan span = {};
  int64_t last_changed = 0;  // the revision of the last change
  std::string source;        // see repeated_flags()
  std::vector<Undo> totals;  // empty if the index is incomplete
  std::vector<Undo> directories;
  std::vector<Undo> bursts;
};

bool reverts_others(const Undo& undo) {
  return !undo.others.empty() || undo.selected.includes_others();
}

std::string name_keys(const std::vector<std::string_view>& keys, size_t limit) {
  std::string text;
  for (size_t i = 0; i < std::min(keys.size(), limit); ++i)
    text += (i == 0 ? "" : ", ") + go_quote(keys[i]);
  if (keys.size() > limit)
    text += " and " + count_of(keys.size() - limit, "more key") + " (see -w json)";
  return text;
}

// Scripts run the commands on stdout, and expect one for each burst and nothing else.
void print_summary_note(Output& out, const std::string& line) {
  out.flush();
  std::fprintf(stderr, "%s\n", line.c_str());
}

void print_undo(Invocation& in, const ChangeSummary& summary, const Undo& undo, bool is_burst) {
  constexpr size_t kNamedOthers = 20;
  constexpr size_t kNamedSkipped = 3;
  const auto note = [&](const std::string& text) { print_summary_note(in.out, "    # " + text); };
  const Burst& selected = undo.selected;
  const bool analyzed = !summary.totals.empty();
  const bool moot = analyzed && undo.restores + undo.deletes == 0;
  std::string entry = count_of(selected.keys, "key") + " " + kOperationNames[selected.kind] + "d ";
  if (!is_burst && undo.changes > selected.keys)
    entry += "by " + count_of(undo.changes, "write") + " ";
  entry += describe_revisions(selected.revisions);
  if (selected.first_ms != 0) entry += " (" + format_backup_time(selected.first_ms) + ")";
  if (!moot && reverts_others(undo))
    entry += "; the command also reverts other changes in those revisions";
  if (!moot || is_burst) entry += "\n    " + undo_command(in, undo, summary.source);
  is_burst ? in.out.line(entry) : print_summary_note(in.out, entry);
  if (moot) {
    note(undo.skipped.empty() ? "Nothing to undo: now as before those revisions"
                              : "Nothing to undo: written again since");
    if (selected.kind == KeyChange::kDelete && !undo.others.empty())
      note("Created in between; see --since-revision: " + name_keys(undo.others, kNamedSkipped));
    return;
  }
  // The kind of operation does not show whether a change was wanted.
  note("Reverts every change to " + std::string(undo.is_prefix ? "the prefix " : "") +
       go_quote(undo.target) + " " + describe_revisions({selected.revisions.first, undo.base}) +
       ", wanted or not. Run it without --yes, and read the preview");
  if (analyzed && undo.is_prefix) {
    note("Restores " + count_of(undo.restores, "key") + " and deletes " +
         count_of(undo.deletes, "key") + ". The first change was to " + go_quote(undo.first_key));
  }
  if (!undo.others.empty())
    note("Also reverts other changes to " + name_keys(undo.others, kNamedOthers));
  if (!undo.skipped.empty())
    note("Keeps later writes to " + name_keys(undo.skipped, kNamedSkipped));
}

// The list cannot tell which changes were wanted, so the command undoes as little as possible.
void print_last_undo(Invocation& in, const ChangeSummary& summary) {
  const int64_t last = summary.last_changed;
  const Undo undo{.selected = {.revisions = {last, last}},
                  .target = in.words[0],
                  .is_prefix = true,
                  .base = last};
  in.out.line();
  in.out.line(count_of(summary.changes, "change") + " " + describe_revisions(summary.span) +
              ". This previews undoing revision " + std::to_string(last) + ":");
  in.out.line("    " + undo_command(in, undo, summary.source));
  in.out.line("To undo more, lower --to-revision. To find a bulk change, use changes --summary.");
}

// An accident is usually the last thing that happened, and changes are undone in this order.
std::vector<Undo> latest_first(std::vector<Undo> undos) {
  std::ranges::stable_sort(undos, std::greater(), [](const Undo& undo) {
    return std::pair(undo.selected.revisions.last, undo.selected.revisions.first);
  });
  return undos;
}

void print_change_summary(Invocation& in, const ChangeSummary& summary) {
  if (summary.changes == 0) {
    in.out.line("No changes " + describe_revisions(summary.span) + "." +
                (in.flags.boolean("prefix")
                     ? ""
                     : " For all keys that start with this one, add --prefix."));
    return;
  }
  if (!in.flags.boolean("summary")) return print_last_undo(in, summary);
  const auto print_section = [&](const char* heading, const std::vector<Undo>& undos) {
    if (undos.empty()) return;
    print_summary_note(in.out, heading);
    for (const Undo& undo : undos) print_undo(in, summary, undo, /*is_burst=*/false);
    print_summary_note(in.out, "");
  };
  if (summary.bursts.size() > 1)
    print_section("Totals, and the commands that undo them:", latest_first(summary.totals));
  print_section("The largest directories, and the commands that undo them:", summary.directories);
  in.out.line(count_of(summary.changes, "change") + " " + describe_revisions(summary.span) +
              ". The largest bursts, latest first, and the commands that undo them:");
  for (const Undo& burst : latest_first(summary.bursts))
    print_undo(in, summary, burst, /*is_burst=*/true);
}

void print_change_summary_json(Invocation& in, const ChangeSummary& summary) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  const auto write_keys = [&](const char* name, const std::vector<std::string_view>& keys) {
    if (keys.empty()) return;
    json.key(name).begin_array();
    for (const std::string_view key : keys) {
      write_bytes_field(json.begin_object(), "key", key);
      json.end_object();
    }
    json.end_array();
  };
  const auto write_section = [&](const char* name, const std::vector<Undo>& undos) {
    json.key(name).begin_array();
    for (const Undo& undo : undos) {
      const Burst& selected = undo.selected;
      json.begin_object().field("operation", kOperationNames[selected.kind]);
      json.field("keys", selected.keys).field("changes", undo.changes);
      json.field("first_revision", selected.revisions.first)
          .field("last_revision", selected.revisions.last);
      if (selected.first_ms != 0) json.field("time", format_backup_time(selected.first_ms));
      if (reverts_others(undo)) json.field("undo_reverts_others", true);
      write_keys("also_reverts", undo.others);
      write_keys("keeps", undo.skipped);
      json.field("undo", undo_command(in, undo, summary.source)).end_object();
    }
    json.end_array();
  };
  json.begin_object()
      .field("changes", summary.changes)
      .field("first_revision", summary.span.first)
      .field("last_revision", summary.span.last);
  write_section("bursts", summary.bursts);
  write_section("totals", summary.totals);
  write_section("directories", summary.directories);
  in.out.line(json.end_object().take());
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
  ChangeIndex index;
  uint64_t changes = 0;
  int64_t last_changed = 0;
  const TakeChange take = [&](const KeyChange& change) {
    ++changes;
    last_changed = change.revision();
    if (json || !lists) {
      bursts.add(change);
      index.add(change);
    }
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
  if (!index.complete())
    warn_user("there are too many changes for totals; use --since-revision or a longer prefix");
  ChangeSummary summary{changes, *span, last_changed, repeated_flags(in, generation),
                        index.totals()};
  for (const Undo& total : summary.totals) {
    for (Undo& part : index.directories(total)) summary.directories.push_back(std::move(part));
  }
  for (const Burst& burst : bursts.finish()) summary.bursts.push_back(index.undo_of(burst));
  (json ? print_change_summary_json : print_change_summary)(in, summary);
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
          "first, and the rollback command that previews undoing the last revision. "
          "This command only reads.",
      .flags = {{"prefix", FlagKind::kBool, "", "list the changes of all keys with this prefix"},
                {"summary", FlagKind::kBool, "",
                 "instead of the list, print the totals, their largest parts, and the rollback "
                 "command that undoes each"},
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
