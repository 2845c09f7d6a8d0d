#include "ctl/offline/backup_keys.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <thread>

#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/offline/backup_reader.h"
#include "ctl/offline/database_file.h"
#include "member/backend/read_file.h"
#include "member/backup/clock.h"
#include "member/backup/reader/selection.h"

namespace gatehouse::ctl {
namespace {

BackupPoint point_of_goal(const backup::Generation& generation, const backup::Goal& goal) {
  return {generation.head.cluster_id, generation.label.history.id,
          goal.revision == INT64_MAX ? 0 : goal.revision,
          goal.time_ms == UINT64_MAX ? 0 : goal.time_ms};
}

bool spans_goal(const backup::Generation& generation, const backup::Goal& goal) {
  if (backup::find_archived(generation, goal) != nullptr) return true;
  return backup::log_contains(generation, goal) &&
         point_of_goal(generation, goal).time_ms <= generation.updated_ms();
}

// Several clusters may have written to one location. Returns the generations with the goal that are
// closest to this cluster, or all if none has the goal.
Result<std::vector<backup::Generation>> closest_generations(const BackupReader& reader,
                                                            const RunningCluster& cluster,
                                                            const backup::Goal& goal) {
  std::map<Lineage, std::vector<backup::Generation>> related;
  Status refusal;
  for (const backup::Generation& generation : reader.generations()) {
    if (!spans_goal(generation, goal)) continue;
    const Result<Lineage> lineage = find_lineage(cluster, point_of_goal(generation, goal));
    if (lineage.ok()) {
      related[*lineage].push_back(generation);
    } else {
      refusal = lineage.status();
    }
  }
  if (!related.empty()) return std::move(related.begin()->second);
  if (refusal.ok()) return reader.generations();
  return invalid_argument(refusal.message() +
                          " The backup has:" + backup::describe_windows(reader.generations()));
}

Status read_backup_page(backup::Database& database, const etcdserverpb::RangeRequest& request,
                        etcdserverpb::RangeResponse& page) {
  const auto view = database.view();
  GATEHOUSE_RETURN_IF_ERROR(view->check_revision(request.revision()));
  if (request.count_only()) {
    page.set_count(view->count(request.key(), request.range_end(), request.revision()));
    return {};
  }
  std::vector<mvcc::Item> items;
  view->items(request.key(), request.range_end(), request.revision(), request.limit() + 1, items);
  page.set_more(std::ssize(items) > request.limit());
  if (page.more()) items.pop_back();
  for (const mvcc::Item& item : items) {
    GATEHOUSE_RETURN_IF_ERROR(parse_stored_pair(view->record(item), *page.add_kvs()));
  }
  return {};
}

// A backup trails its cluster by the log interval, and hardly changes while the cluster is idle.
// This extends the cluster's generation, if it is being written, to the time `now_ms`.
Status await_backup(BackupReader& reader, const RunningCluster& cluster, const backup::Goal& goal,
                    uint64_t now_ms) {
  constexpr std::chrono::milliseconds kPollInterval{250};
  backup::Generation latest;
  for (const backup::Generation& each : reader.catalog()) {
    if (each.head.cluster_id == cluster.id &&
        !etcd::histories_differ(each.label.history.id, cluster.history.id) &&
        each.updated_ms() > latest.updated_ms())
      latest = each;
  }
  if (latest.name.empty() || (!cluster.history.known() && spans_goal(latest, goal) &&
                              point_of_goal(latest, goal).time_ms <= latest.covered_ms()))
    return {};
  const Waiting waiting("waiting for the backup to reach revision " +
                        std::to_string(cluster.revision));
  const uint64_t listed_ms = latest.updated_ms();
  // A write that was already under way may lack the revision, but the one after it cannot.
  for (int writes = 0;
       writes < 2 && latest.end().revision < cluster.revision &&
       backup::distance_ms(backup::wall_clock_ms(), listed_ms) < backup::kLongestSilenceMs;) {
    std::this_thread::sleep_for(kPollInterval);
    Result<backup::Generation> listed = backup::read_generation(reader.target(), latest.name);
    GATEHOUSE_RETURN_IF_ERROR(listed.status());
    if (listed->head != latest.head) ++writes;
    latest = *std::move(listed);
  }
  if (latest.end().revision == cluster.revision) {
    latest.head.written_ms = std::max(latest.head.written_ms, now_ms);
    latest.head.complete_ms = latest.head.written_ms;
  }
  reader.update(latest);
  return {};
}

// Compares the cluster with the last state, up to revision `limit`, that `generation` leads to.
Result<Agreement> compare_later_state(Client& client, const etcdserverpb::RangeRequest& range,
                                      BackupReader& reader, const backup::Generation& generation,
                                      const backup::Replayer::Options& options, int64_t limit) {
  const backup::Generation* last = nullptr;
  backup::Goal goal{.revision = 0};
  for (const backup::Generation& each : reader.catalog()) {
    if (each.name != generation.name && !backup::succeeds(each, generation)) continue;
    for (const backup::Window& window : each.windows()) {
      const int64_t revision = std::min(window.last.revision, limit);
      if (revision < window.first.revision || revision <= goal.revision) continue;
      last = &each;
      goal.revision = revision;
    }
  }
  if (last == nullptr) return Agreement();
  const Result<BackupReader::Replay> replay = reader.replay(*last, goal, options);
  if (backup::is_damage(replay.status())) {
    BackupReader::warn(replay.status().message());
    return Agreement();
  }
  GATEHOUSE_RETURN_IF_ERROR(replay.status());
  const auto read = [&](const auto& request, auto& page) {
    return read_backup_page((*replay)->database(), request, page);
  };
  return compare_past_keys(client, range, {goal.revision, read});
}

using CompareLater = std::function<Result<Agreement>(int64_t limit)>;

// A copy of the volumes has the same history ID, and the same keys from before the copy. Only a
// state or a write that both share at or after the point shows that they had not parted by then.
Status check_same_branch(const RunningCluster& cluster, const BackupPoint& point,
                         const Agreement& at_point, const CompareLater& compare_later) {
  if (at_point.exact) return {};
  const bool own = cluster.history.id == point.history_id;
  int64_t limit = cluster.revision;
  for (const etcd::History::Ancestor& ancestor : cluster.history.ancestors) {
    if (!own) limit = std::min(limit, ancestor.revision);
    if (ancestor.id == point.history_id) break;
  }
  const Result<Agreement> later = compare_later(limit);
  GATEHOUSE_RETURN_IF_ERROR(later.status());
  if (later->exact || std::max(at_point.shared_revision, later->shared_revision) >= point.revision)
    return {};
  const std::string doubt =
      "the backup may be of a copy of this cluster's volumes: the cluster has compacted the "
      "backup's revisions, and has none of its writes since revision " +
      std::to_string(point.revision);
  if (own) return foreign_backup(doubt);
  // A restore compacts all revisions of the ancestor, so its true backup often has no such proof.
  BackupReader::warn(doubt);
  return {};
}

Status check_past_state(Client& client, const RunningCluster& cluster,
                        const etcdserverpb::RangeRequest& range, const BackupPoint& point,
                        const PastKeys& keys, const CompareLater& compare_later) {
  const Result<Lineage> lineage = find_lineage(cluster, point);
  GATEHOUSE_RETURN_IF_ERROR(lineage.status());
  // Even if the history is the same, a proxy with --namespace would change the keys' names.
  const Result<Agreement> agreement = compare_past_keys(client, range, keys);
  GATEHOUSE_RETURN_IF_ERROR(agreement.status());
  if (*lineage <= Lineage::kAncestor)
    return check_same_branch(cluster, point, *agreement, compare_later);
  const bool confirmed = agreement->shared_revision > 0;
  const bool same_id = *lineage == Lineage::kSameClusterId;
  if (!confirmed && (!same_id || cluster.history.origin == etcd::History::Origin::kFounded)) {
    return foreign_backup(
        "the backup appears to be of another cluster: they share no history ID and no unchanged "
        "key");
  }
  if (!confirmed || !same_id) {
    BackupReader::warn(
        std::string("the backup or the cluster has no history ID, so they were matched only by ") +
        (same_id ? "the cluster ID" : "their unchanged keys"));
  }
  return {};
}

struct ReplayedBackup {
  BackupReader reader;
  backup::Generation generation;
  backup::Replayer::Options options;
  BackupReader::Replay replay;
};

// The reader is open. The result keeps `state` alive.
Result<PastKeys> replay_backup_keys(const Invocation& in,
                                    const std::shared_ptr<ReplayedBackup>& state,
                                    const backup::Generation& generation,
                                    const backup::Goal& goal) {
  state->generation = generation;
  const Result<backup::Replayer::Options> options = state->reader.scratch(in);
  GATEHOUSE_RETURN_IF_ERROR(options.status());
  state->options = *options;
  Result<BackupReader::Replay> replay = state->reader.replay(state->generation, goal, *options);
  GATEHOUSE_RETURN_IF_ERROR(replay.status());
  state->replay = *std::move(replay);
  return PastKeys{state->replay->database().revision(), [state](const auto& request, auto& page) {
                    return read_backup_page(state->replay->database(), request, page);
                  }};
}

// Opening a database writes to it, so this reads a copy, which has no name after the return.
Result<PastKeys> open_snapshot_keys(const Invocation& in, const std::string& path) {
  env::DiskFileSystem files;
  const auto original = files.open(path, env::OpenMode::kRead);
  GATEHOUSE_RETURN_IF_ERROR(original.status());
  if (in.flags.given("to-time"))
    return invalid_argument("a snapshot records no times; use --to-revision");
  GATEHOUSE_RETURN_IF_ERROR(wait_for_lock(**original, in.flags.duration("timeout")));
  BackupReader directory;
  const Result<backup::Replayer::Options> copy = directory.scratch(in);
  GATEHOUSE_RETURN_IF_ERROR(copy.status());
  GATEHOUSE_RETURN_IF_ERROR(
      copy_database(files, path, copy->path, !in.flags.boolean("skip-hash-check")));
  const Waiting waiting("reading the snapshot");
  // An empty file would otherwise open as a new database.
  GATEHOUSE_RETURN_IF_ERROR(backend::read_file(files, copy->path).status());
  auto opened = backup::Database::open(copy->path, 1);
  GATEHOUSE_RETURN_IF_ERROR(opened.status());
  const std::shared_ptr<backup::Database> database = *std::move(opened);
  return PastKeys{
      in.flags.given("to-revision") ? in.flags.integer("to-revision") : database->revision(),
      [database](const auto& request, auto& page) {
        return read_backup_page(*database, request, page);
      }};
}

}  // namespace

Exit check_point_flags(const FlagValues& flags, const std::string& name) {
  const std::string revision = name + "-revision";
  const std::string time = name + "-time";
  if (flags.given(revision) && flags.integer(revision) < 1)
    return bad_arguments("--" + revision + " must be 1 or greater");
  if (!flags.given(time)) return {};
  if (flags.given(revision)) return bad_arguments("use either --" + time + " or --" + revision);
  if (!flags.given("from"))
    return bad_arguments("--" + time + " requires --from, because only a backup records times");
  if (backup::parse_time(flags.text(time))) return {};
  return bad_arguments("--" + time + " must be an RFC 3339 time with a time zone, such as " +
                       backup::format_time(backup::wall_clock_ms()));
}

backup::Goal goal_of_flags(const FlagValues& flags) {
  if (flags.given("to-time")) return {.time_ms = *backup::parse_time(flags.text("to-time"))};
  if (flags.given("to-revision")) return {.revision = flags.integer("to-revision")};
  return {};
}

Status parse_stored_pair(const Result<std::string_view>& record, mvccpb::KeyValue& pair) {
  GATEHOUSE_RETURN_IF_ERROR(record.status());
  if (pair.ParseFromArray(record->data(), static_cast<int>(record->size()))) return {};
  return backup::data_loss("the backup contains an invalid key-value pair");
}

Result<PastKeys> open_stored_keys(const Invocation& in) {
  const std::string& location = in.flags.text("from");
  std::error_code error;
  // A path that cannot be examined is reported by the attempt to open it.
  if (std::filesystem::is_regular_file(location, error) ||
      (error && location.find(":/") == std::string::npos)) {
    Result<PastKeys> keys = open_snapshot_keys(in, location);
    GATEHOUSE_RETURN_IF_ERROR(keys.status().with_context("--from " + go_quote(location)));
    return keys;
  }
  const auto state = std::make_shared<ReplayedBackup>();
  GATEHOUSE_RETURN_IF_ERROR(state->reader.open(in, location));
  const backup::Goal goal = goal_of_flags(in.flags);
  const Result<const backup::Generation*> selected = state->reader.select(goal);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  return replay_backup_keys(in, state, **selected, goal);
}

Result<PastKeys> open_backup_keys(const Invocation& in, Client& client,
                                  const RunningCluster& cluster,
                                  const etcdserverpb::RangeRequest& range, int64_t revision) {
  const auto state = std::make_shared<ReplayedBackup>();
  const bool checked = !in.flags.boolean("allow-foreign-backup");
  const backup::Goal goal =
      revision == 0 ? goal_of_flags(in.flags) : backup::Goal{.revision = revision};
  const uint64_t now_ms = backup::wall_clock_ms();
  GATEHOUSE_RETURN_IF_ERROR(state->reader.open(in, in.flags.text("from")));
  if (checked) GATEHOUSE_RETURN_IF_ERROR(await_backup(state->reader, cluster, goal, now_ms));
  const auto candidates =
      checked ? closest_generations(state->reader, cluster, goal) : state->reader.generations();
  GATEHOUSE_RETURN_IF_ERROR(candidates.status());
  const auto selected = backup::select_generation(*candidates, goal, BackupReader::warn);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  const backup::Generation& generation = **selected;
  BackupPoint point = point_of_goal(generation, goal);
  // An earlier state is good enough for a restore, but here it would undo writes that should stay.
  if (point.time_ms > generation.covered_ms()) {
    return not_found("the backup does not cover --to-time; the last point before it is " +
                     backup::describe(generation.end()) + ", which --to-revision accepts");
  }
  Result<PastKeys> keys = replay_backup_keys(in, state, generation, goal);
  GATEHOUSE_RETURN_IF_ERROR(keys.status());
  point.revision = keys->revision;
  const auto compare_later = [&](int64_t limit) {
    return compare_later_state(client, range, state->reader, generation, state->options, limit);
  };
  if (checked)
    GATEHOUSE_RETURN_IF_ERROR(
        check_past_state(client, cluster, range, point, *keys, compare_later));
  return keys;
}

}  // namespace gatehouse::ctl
