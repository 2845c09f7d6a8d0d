#include "ctl/offline/backup_keys.h"

#include <algorithm>
#include <map>
#include <thread>

#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/offline/backup_reader.h"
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
  std::vector<mvcc::Item> items;
  view->items(request.key(), request.range_end(), 0, request.limit() + 1, items);
  page.set_more(std::ssize(items) > request.limit());
  if (page.more()) items.pop_back();
  for (const mvcc::Item& item : items) {
    const Result<std::string_view> record = view->record(item);
    GATEHOUSE_RETURN_IF_ERROR(record.status());
    if (!page.add_kvs()->ParseFromArray(record->data(), static_cast<int>(record->size()))) {
      return backup::data_loss("the backup contains an invalid key-value pair");
    }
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

}  // namespace

Exit check_backup_time(const std::string& text) {
  if (backup::parse_time(text)) return {};
  return bad_arguments("--to-time must be an RFC 3339 time with a time zone, such as " +
                       backup::format_time(backup::wall_clock_ms()));
}

Result<PastKeys> open_backup_keys(const Invocation& in, Client& client,
                                  const RunningCluster& cluster,
                                  const etcdserverpb::RangeRequest& range) {
  struct State {
    BackupReader reader;
    backup::Generation generation;
    BackupReader::Replay replay;
  };
  const auto state = std::make_shared<State>();
  const bool checked = !in.flags.boolean("allow-foreign-backup");
  const backup::Goal goal =
      in.flags.given("to-time")
          ? backup::Goal{.time_ms = *backup::parse_time(in.flags.text("to-time"))}
          : backup::Goal{.revision = in.flags.integer("to-revision")};
  const uint64_t now_ms = backup::wall_clock_ms();
  GATEHOUSE_RETURN_IF_ERROR(state->reader.open(in, in.flags.text("from")));
  if (checked) GATEHOUSE_RETURN_IF_ERROR(await_backup(state->reader, cluster, goal, now_ms));
  const auto candidates =
      checked ? closest_generations(state->reader, cluster, goal) : state->reader.generations();
  GATEHOUSE_RETURN_IF_ERROR(candidates.status());
  const auto selected = backup::select_generation(*candidates, goal, BackupReader::warn);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  state->generation = **selected;
  const backup::Generation& generation = state->generation;
  BackupPoint point = point_of_goal(generation, goal);
  // An earlier state is good enough for a restore, but here it would undo writes that should stay.
  if (point.time_ms > generation.covered_ms()) {
    return not_found("the backup does not cover --to-time; the last point before it is " +
                     backup::describe(generation.end()) + ", which --to-revision accepts");
  }
  const Result<backup::Replayer::Options> options = state->reader.scratch(in);
  GATEHOUSE_RETURN_IF_ERROR(options.status());
  Result<BackupReader::Replay> replay = state->reader.replay(generation, goal, *options);
  GATEHOUSE_RETURN_IF_ERROR(replay.status());
  state->replay = *std::move(replay);

  point.revision = state->replay->database().revision();
  PastKeys keys{point.revision, [state](const auto& request, auto& page) {
                  return read_backup_page(state->replay->database(), request, page);
                }};
  const auto compare_later = [&](int64_t limit) {
    return compare_later_state(client, range, state->reader, generation, *options, limit);
  };
  if (checked)
    GATEHOUSE_RETURN_IF_ERROR(check_past_state(client, cluster, range, point, keys, compare_later));
  return keys;
}

}  // namespace gatehouse::ctl
