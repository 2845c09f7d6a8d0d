#include "ctl/offline/backup_keys.h"

#include <map>

#include "ctl/cli/invocation.h"
#include "ctl/offline/backup_reader.h"
#include "member/backup/clock.h"
#include "member/backup/selection.h"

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

Status check_past_state(Client& client, const RunningCluster& cluster,
                        const etcdserverpb::RangeRequest& range, const BackupPoint& point,
                        const PastKeys& keys) {
  const Result<Lineage> lineage = find_lineage(cluster, point);
  GATEHOUSE_RETURN_IF_ERROR(lineage.status());
  // Even if the history is the same, a proxy with --namespace would change the keys' names.
  const Result<bool> confirmed = compare_past_keys(client, range, keys);
  GATEHOUSE_RETURN_IF_ERROR(confirmed.status());
  if (*lineage <= Lineage::kAncestor) return {};
  const bool same_id = *lineage == Lineage::kSameClusterId;
  if (!*confirmed && (!same_id || cluster.history.origin == etcd::History::Origin::kFounded)) {
    return foreign_backup(
        "the backup appears to be of another cluster: they share no history ID and no unchanged "
        "key");
  }
  if (!*confirmed || !same_id) {
    BackupReader::warn(
        std::string("the backup or the cluster has no history ID, so they were matched only by ") +
        (same_id ? "the cluster ID" : "their unchanged keys"));
  }
  return {};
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
  GATEHOUSE_RETURN_IF_ERROR(state->reader.open(in, in.flags.text("from")));
  const auto candidates =
      checked ? closest_generations(state->reader, cluster, goal) : state->reader.generations();
  GATEHOUSE_RETURN_IF_ERROR(candidates.status());
  const auto selected = backup::select_generation(*candidates, goal, BackupReader::warn);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  state->generation = **selected;
  const backup::Generation& generation = state->generation;
  BackupPoint point = point_of_goal(generation, goal);
  // An earlier state is good enough for a restore, but here it would undo writes that should stay.
  if (point.time_ms > generation.updated_ms()) {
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
  if (checked) GATEHOUSE_RETURN_IF_ERROR(check_past_state(client, cluster, range, point, keys));
  return keys;
}

}  // namespace gatehouse::ctl
