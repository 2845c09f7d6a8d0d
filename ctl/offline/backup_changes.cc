#include "ctl/offline/backup_changes.h"

#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/offline/backup_keys.h"
#include "ctl/offline/backup_reader.h"
#include "etcd/key_range.h"
#include "member/apply/request.h"
#include "member/backup/clock.h"
#include "member/backup/reader/selection.h"

namespace gatehouse::ctl {
namespace {

// Passes the changes that `record`, the latest one in the view, made to `keys`.
Status list_record_changes(const mvcc::View& view, const backup::Record& record,
                           const etcd::KeyRange& keys, const TakeChange& take) {
  const std::optional<apply::Request> request = apply::parse_request(record.request.view());
  const auto list_row = [&](const mvcc::View::Row& row) {
    mvccpb::Event event;
    GATEHOUSE_RETURN_IF_ERROR(parse_stored_pair(row.record, *event.mutable_kv()));
    if (!keys.contains(event.kv().key())) return Status();
    event.mutable_kv()->set_mod_revision(record.revision);
    if (row.tombstone) event.set_type(mvccpb::Event::DELETE);
    std::vector<mvcc::Item> before;
    view.items(event.kv().key(), "", record.revision - 1, 1, before);
    if (!before.empty())
      GATEHOUSE_RETURN_IF_ERROR(
          parse_stored_pair(view.record(before[0]), *event.mutable_prev_kv()));
    return take({event, record.time_ms, record.earliest_ms != 0, request ? request->username : ""});
  };
  Status status;
  const bool intact = view.history(record.revision, record.revision, [&](const auto& row) {
    status = list_row(row);
    return status.ok();
  });
  return intact || !status.ok() ? status
                                : backup::data_loss("the database in --work-dir is damaged");
}

struct ChangeSelection {
  int64_t since_revision = 0;
  uint64_t since_ms = 0;
  backup::Goal goal;

  bool starts_after(int64_t revision, uint64_t time_ms) const {
    return revision < since_revision || time_ms < since_ms;
  }
  // A change that was recorded late is listed if it may have happened in time.
  bool ends_before(const backup::Record& record) const {
    return !goal.includes({record.index, record.revision,
                           record.earliest_ms != 0 ? record.earliest_ms : record.time_ms});
  }
};

// The latest snapshot that precedes all selected changes.
Result<const backup::SnapshotName*> choose_first_snapshot(const BackupReader& reader,
                                                          const backup::Generation& generation,
                                                          const ChangeSelection& selection) {
  const std::string windows = backup::describe_windows(reader.catalog());
  if (!backup::log_contains(generation, selection.goal))
    return not_found("the backup has no log at that point; it has:" + windows);
  const backup::SnapshotName* chosen = nullptr;
  for (const backup::SnapshotName& each : generation.snapshots) {
    if (!selection.starts_after(each.point.revision, each.point.time_ms)) break;
    chosen = &each;
  }
  if (chosen != nullptr) return chosen;
  chosen = &generation.snapshots.front();
  if (chosen->point.revision == 1 && reader.generations().size() == 1) return chosen;
  const std::string start = "the log of generation " + generation.name + " starts after " +
                            backup::describe(chosen->point);
  if (selection.since_revision > 0 || selection.since_ms > 0) {
    return not_found(start + "; choose a later start or another --generation:" + windows);
  }
  if (reader.generations().size() > 1)
    warn_user(start + "; for other changes, use --generation:" + windows);
  return chosen;
}

Result<RevisionSpan> list_log_changes(BackupReader& reader, const backup::Generation& generation,
                                      backup::Replayer& replay, const ChangeSelection& selection,
                                      const etcd::KeyRange& keys, const TakeChange& take) {
  constexpr size_t kPrefetchedSegments = 8;
  backup::LogReader log(reader.target(), generation,
                        {.prefetch = kPrefetchedSegments,
                         .on_bypassed = [](const Status& damage) { warn_user(damage.message()); }});
  backup::Database& database = replay.database();
  backup::Point point = replay.point();
  RevisionSpan span{point.revision + 1, point.revision};
  const backup::Point end = generation.end();
  const int64_t revisions = std::min(end.revision, selection.goal.revision) - point.revision;
  ProgressBar bar("reading changes", static_cast<uint64_t>(std::max<int64_t>(revisions, 0)),
                  "revisions", ProgressBar::kAlsoInLogs);
  while (point.index < end.index && span.last < selection.goal.revision) {
    const Result<backup::Segment> segment = log.next(point);
    GATEHOUSE_RETURN_IF_ERROR(
        segment.status().with_context("the list is incomplete after " + backup::describe(point)));
    for (const backup::Record& record : segment->records) {
      if (selection.ends_before(record)) return span;
      GATEHOUSE_RETURN_IF_ERROR(database.apply(segment->header, record));
      if (database.revision() != record.revision) {
        return backup::data_loss("replaying " + segment->path +
                                 " does not produce the revision that the member recorded");
      }
      if (record.revision == span.last) continue;
      bar.add(1);
      // Once the list has begun, a clock that was set back must not hide changes.
      if (span.first > span.last && selection.starts_after(record.revision, record.time_ms)) {
        span.first = record.revision + 1;
      } else {
        GATEHOUSE_RETURN_IF_ERROR(list_record_changes(*database.view(), record, keys, take));
      }
      span.last = record.revision;
    }
    point = segment->header.last;
  }
  return span;
}

}  // namespace

Result<RevisionSpan> read_backup_changes(const Invocation& in,
                                         const etcdserverpb::RangeRequest& range,
                                         const TakeChange& take, std::string& generation_name) {
  const ChangeSelection selection{in.flags.integer("since-revision"),
                                  backup::parse_time(in.flags.text("since-time")).value_or(0),
                                  goal_of_flags(in.flags)};
  if (selection.since_ms > selection.goal.time_ms)
    return invalid_argument("--since-time is after --to-time");
  BackupReader reader;
  GATEHOUSE_RETURN_IF_ERROR(reader.open(in, in.flags.text("from")));
  const Result<const backup::Generation*> selected = reader.select(selection.goal);
  GATEHOUSE_RETURN_IF_ERROR(selected.status());
  const backup::Generation& generation = **selected;
  generation_name = generation.name;
  if (selection.starts_after(generation.end().revision + 1, generation.updated_ms())) {
    return not_found("the backup ends at " + backup::describe(generation.end()) +
                     ", before the requested start; start earlier, or omit --from");
  }
  const auto snapshot = choose_first_snapshot(reader, generation, selection);
  GATEHOUSE_RETURN_IF_ERROR(snapshot.status());
  const Result<backup::Replayer::Options> options = reader.scratch(in);
  GATEHOUSE_RETURN_IF_ERROR(options.status());
  const Result<BackupReader::Replay> replay = reader.load(generation, **snapshot, *options);
  GATEHOUSE_RETURN_IF_ERROR(replay.status());
  return list_log_changes(reader, generation, **replay, selection, {range.key(), range.range_end()},
                          take);
}

std::string format_backup_time(uint64_t time_ms) { return backup::format_time(time_ms); }

}  // namespace gatehouse::ctl
