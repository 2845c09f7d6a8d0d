// backup list and backup restore.
#include <algorithm>
#include <cstdio>

#include "common/base/hex.h"
#include "common/codec/json_writer.h"
#include "ctl/cli/invocation.h"
#include "ctl/commands/backup_commands.h"
#include "ctl/offline/backup_reader.h"
#include "ctl/offline/restore.h"
#include "member/backup/clock.h"

namespace gatehouse::ctl {
namespace {

void write_backup_point(codec::JsonWriter& json, const backup::Point& point) {
  json.begin_object().field("revision", point.revision);
  json.field("time", backup::format_time(point.time_ms)).end_object();
}

std::string generations_json(const std::vector<backup::Generation>& generations) {
  codec::JsonWriter json;
  json.begin_array();
  for (const backup::Generation& generation : generations) {
    json.begin_object().field("generation", generation.name);
    json.field("cluster_id", to_hex(generation.head.cluster_id)).field("bytes", generation.bytes);
    json.field("updated", backup::format_time(generation.updated_ms()));
    json.field("segments", generation.segments.size()).key("snapshots").begin_array();
    for (const auto& snapshot : generation.snapshots) write_backup_point(json, snapshot.point);
    json.end_array().key("restorable").begin_array();
    for (const backup::Window& window : generation.windows()) {
      write_backup_point(json.begin_object().key("from"), window.first);
      write_backup_point(json.key("to"), window.last);
      json.end_object();
    }
    json.end_array().key("archive").begin_array();
    for (const auto& snapshot : generation.archive) write_backup_point(json, snapshot.point);
    const etcd::History& history = generation.label.history;
    json.end_array().field("history", etcd::history_id_text(history.id));
    json.key("ancestors").begin_array();
    for (const etcd::History::Ancestor& ancestor : history.ancestors) {
      json.begin_object().field("history", etcd::history_id_text(ancestor.id));
      json.field("revision", ancestor.revision).end_object();
    }
    json.end_array().field("writer", generation.writer).end_object();
  }
  return json.end_array().take();
}

std::string generations_table(const std::vector<backup::Generation>& generations) {
  std::vector<std::vector<std::string>> rows;
  for (const backup::Generation& generation : generations) {
    std::vector<backup::Window> windows = generation.windows();
    for (const auto& each : generation.archive) windows.push_back({each.point, each.point});
    for (const backup::Window& window : windows) {
      rows.push_back({generation.name, to_hex(generation.head.cluster_id),
                      backup::describe(window.first), backup::describe(window.last),
                      etcd::history_id_text(generation.label.history.id), generation.writer});
    }
  }
  return draw_table({"generation", "cluster id", "from", "to", "history", "writer"}, rows);
}

void print_generation(Output& out, const backup::Generation& generation) {
  out.line("Generation " + generation.name + " of cluster " + to_hex(generation.head.cluster_id));
  out.line("  updated:    " + backup::format_time(generation.updated_ms()));
  out.line("  size:       " + humanize_bytes(generation.bytes) +
           " (snapshots: " + std::to_string(generation.snapshots.size()) +
           ", log segments: " + std::to_string(generation.segments.size()) + ")");
  if (!generation.head_status.ok()) out.line("  problem:    " + generation.head_status.message());
  if (generation.snapshots.empty() && generation.archive.empty()) {
    out.line("  restorable: nothing; it has no complete snapshot");
  }
  for (const backup::Window& window : generation.windows()) {
    out.line("  restorable: " + backup::describe(window.first) + " to " +
             backup::describe(window.last));
    if (window.last.index < generation.head.last.index) {
      out.line("  problem:    " + generation.missing_after(window.last).message());
    }
  }
  for (const auto& each : generation.archive)
    out.line("  archived:   " + backup::describe(each.point));
  out.line("  history:    " +
           etcd::describe_history(generation.label.history, backup::wall_clock_ms()));
  if (!generation.writer.empty()) out.line("  writer:     " + generation.writer);
}

Exit parse_restore_goal(const FlagValues& flags, backup::Goal& goal) {
  if (flags.given("to-revision")) {
    if (flags.given("to-time")) return bad_arguments("use either --to-time or --to-revision");
    goal.revision = flags.integer("to-revision");
    if (goal.revision < 1) return bad_arguments("--to-revision must be 1 or greater");
  } else if (flags.given("to-time")) {
    const std::optional<uint64_t> time_ms = backup::parse_time(flags.text("to-time"));
    if (!time_ms) {
      return bad_arguments("--to-time must be an RFC 3339 time with a time zone, such as " +
                           backup::format_time(backup::wall_clock_ms()));
    }
    goal.time_ms = *time_ms;
  }
  return {};
}

// After a second restore, clients may have seen the revisions that the first one bumped to.
// Whole steps give every member the same result even if the backup still grows.
uint64_t bump_past_backup(const BackupReader& reader, int64_t revision, uint64_t step) {
  int64_t highest = revision;
  for (const backup::Generation& each : reader.catalog())
    highest = std::max(highest, each.end().revision);
  for (const backup::UnreadableGeneration& each : reader.unreadable())
    highest = std::max(highest, each.end.revision);
  const uint64_t bump = ((static_cast<uint64_t>(highest - revision) + step / 2) / step + 1) * step;
  if (bump != step) {
    BackupReader::warn("the backup has already reached revision " + std::to_string(highest) +
                       ", so --bump-revision is " + std::to_string(bump) +
                       "; all members of a cluster need the same value");
  }
  return bump;
}

void warn_of_reused_revisions(const BackupReader& reader, uint64_t first_revision) {
  for (const backup::Generation& generation : reader.catalog()) {
    if (static_cast<uint64_t>(generation.end().revision) < first_revision) continue;
    BackupReader::warn("generation " + generation.name + " has already reached " +
                       backup::describe(generation.end()) +
                       "; restart the clients, or restore with a larger --bump-revision");
  }
}

}  // namespace

Exit run_backup_list(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  BackupReader reader;
  CTL_RETURN_IF_ERROR(reader.open(in, in.words[0]));
  switch (in.out.format) {
    case Format::kSimple:
      for (const auto& generation : reader.generations()) print_generation(in.out, generation);
      return {};
    case Format::kJson:
      in.out.line(generations_json(reader.generations()));
      return {};
    case Format::kTable:
      in.out.write(generations_table(reader.generations()));
      return {};
    default:
      return unsupported(in.out.format);
  }
}

Exit run_backup_restore(Invocation& in) {
  CTL_RETURN_IF_FAILED(in.prepare_output());
  backup::Goal goal;
  CTL_RETURN_IF_FAILED(parse_restore_goal(in.flags, goal));
  uint64_t bump = in.flags.unsigned_integer("bump-revision");
  if (in.flags.given("mark-compacted") && in.flags.boolean("mark-compacted") != (bump > 0)) {
    return bad_arguments("--mark-compacted must be true if and only if --bump-revision is not 0");
  }
  BackupReader reader;
  CTL_RETURN_IF_ERROR(reader.open(in, in.words[0]));
  const Result<const backup::Generation*> generation = reader.select(goal);
  CTL_RETURN_IF_ERROR(generation.status());

  backup::Point point;
  const auto write = [&](const std::string& path, RestoreChanges& changes) {
    const Result<BackupReader::Replay> replay = reader.replay(
        **generation, goal, {.path = path, .check_results = !in.flags.boolean("skip-hash-check")});
    CTL_RETURN_IF_ERROR(replay.status());
    backup::Database& database = (*replay)->database();
    CTL_RETURN_IF_ERROR(database.commit());
    point = (*replay)->point();
    point.revision = database.revision();
    if (!in.flags.given("bump-revision")) bump = bump_past_backup(reader, point.revision, bump);
    // Raft would not notice that members start from different data. With the point in the cluster
    // id, they refuse each other instead. Alarms name members of the old cluster. A replay outruns
    // its compactions, and the log has no defragmentations, so the file may exceed the quota.
    changes = {.bump = bump,
               .revision = point.revision,
               .cluster_id_mask = point.fingerprint + bump,
               .clear_alarms = true,
               .shrink = true,
               .parent = (*generation)->label.history};
    return Exit();
  };
  CTL_RETURN_IF_FAILED(restore_directory(in, write));

  const uint64_t first_revision = static_cast<uint64_t>(point.revision) + bump;
  if (bump > 0) warn_of_reused_revisions(reader, first_revision);
  std::string limit = in.flags.given("to-time")
                          ? " --to-time " + backup::format_time(goal.time_ms)
                          : " --to-revision " + std::to_string(point.revision);
  if (bump != in.flags.unsigned_integer("bump-revision"))
    limit += " --bump-revision " + std::to_string(bump);
  in.out.line("Restored " + backup::describe(point) + ". The cluster starts at revision " +
              std::to_string(first_revision) + ".");
  if (!in.flags.given("initial-cluster")) {
    std::fputs(
        "Note: this is a cluster of a single member. For several members, restore each with "
        "--name, --initial-cluster and --initial-advertise-peer-urls.\n",
        stderr);
  }
  in.out.line("Restore all other members to the same point: --generation " + (*generation)->name +
              limit);
  return {};
}

}  // namespace gatehouse::ctl
