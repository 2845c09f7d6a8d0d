#include "member/backup/reader/replayer.h"

#include <algorithm>

#include "member/backup/clock.h"
#include "member/backup/reader/snapshot_reader.h"
#include "member/backup/state_hash.h"

namespace gatehouse::backup {
namespace {

// A log that is not merged yet consists of small objects, so the latency of S3 would dominate.
constexpr size_t kPrefetchSegments = 8;

}  // namespace

Replayer::Replayer(Target& target, const Generation& generation, Options options)
    : target_(target),
      generation_(generation),
      options_(std::move(options)),
      log_(target, generation,
           {.prefetch = kPrefetchSegments, .on_bypassed = options_.on_bypassed}) {}

Status Replayer::load(const SnapshotName& snapshot, const Progress& progress) {
  const std::string path = snapshot.path(generation_.name);
  const Result<Header> manifest = download(snapshot, progress);
  GATEHOUSE_RETURN_IF_ERROR(manifest.status());
  const Header& header = *manifest;
  auto database = Database::open(options_.path, static_cast<int64_t>(header.minimum_lease_ttl));
  GATEHOUSE_RETURN_IF_ERROR(database.status().with_context(path));
  if ((*database)->revision() != header.last.revision) return misplaced(path);
  database_ = *std::move(database);
  point_ = header.last;
  return options_.temporary ? env::DiskFileSystem().remove_file(options_.path) : Status();
}

Result<Header> Replayer::download(const SnapshotName& snapshot, const Progress& progress) {
  env::DiskFileSystem files;
  const auto file = files.open(options_.path, env::OpenMode::kCreate);
  if (!file.ok()) return unavailable(file.status().message());  // not a fault of the backup
  GATEHOUSE_RETURN_IF_ERROR((*file)->truncate(0));
  const auto write = [&](const Header& manifest, const Object& part) {
    progress(part.header.bytes + part.body.size(), manifest.bytes);
    return (*file)->write_at(part.header.bytes, part.body);
  };
  const Result<Manifest> manifest = read_snapshot(target_, generation_.name, snapshot, write);
  GATEHOUSE_RETURN_IF_ERROR(manifest.status());
  return manifest->header;
}

Status Replayer::advance(const Goal& goal, const Progress& progress) {
  const uint64_t first = point_.index;
  const uint64_t last = std::min(goal.index, generation_.end().index);
  const auto beyond =
      std::find_if(generation_.segments.begin(), generation_.segments.end(),
                   [&](const SegmentName& segment) { return !goal.includes(segment.last); });
  const uint64_t estimate = beyond == generation_.segments.end() ? last : beyond->last.index;
  while (point_.index < last) {
    Result<Segment> segment = log_.next(point_);
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    const Result<bool> reached = apply(*segment, goal);
    GATEHOUSE_RETURN_IF_ERROR(reached.status());
    if (*reached)
      return goal.time_ms == UINT64_MAX ? Status()
                                        : check_late_writes(*std::move(segment), goal.time_ms);
    progress(point_.index - first, std::max(estimate, point_.index) - first);
  }
  return {};
}

Status Replayer::check_late_writes(Segment segment, uint64_t time_ms) {
  Point last = point_;
  while (true) {
    for (const Record& record : segment.records) {
      if (record.index <= last.index) continue;
      if (record.earliest_ms == 0 || record.earliest_ms >= time_ms) break;
      last = {record.index, record.revision, record.time_ms};
    }
    if (last.index < segment.header.last.index || last.index >= generation_.end().index) break;
    Result<Segment> next = log_.next(segment.header.last);
    GATEHOUSE_RETURN_IF_ERROR(next.status());
    segment = *std::move(next);
  }
  if (last.revision == point_.revision) return {};
  return invalid_argument("the backup's writer was down or behind at --to-time, and caught up at " +
                          format_time(last.time_ms) + ". The cluster was at one of the revisions " +
                          std::to_string(point_.revision) + " to " + std::to_string(last.revision) +
                          "; choose one with --generation " + generation_.name + " --to-revision");
}

Result<bool> Replayer::apply(const Segment& segment, const Goal& goal) {
  const auto mismatch = [&](const std::string& what) {
    return data_loss("replaying " + segment.path + " does not produce the " + what +
                     " that the member recorded");
  };
  auto checkpoint = segment.checkpoints.begin();
  const Record* applied = nullptr;
  for (const Record& record : segment.records) {
    if (!goal.includes({record.index, record.revision, record.time_ms})) {
      if (applied != nullptr) point_ = applied->point();
      return true;
    }
    GATEHOUSE_RETURN_IF_ERROR(
        database_->apply(segment.header, record).with_context("replaying " + segment.path));
    if (options_.check_results && database_->revision() != record.revision) {
      return mismatch("revision");
    }
    applied = &record;
    if (checkpoint == segment.checkpoints.end() || checkpoint->index != record.index) continue;
    if (options_.check_results && checkpoint->changes_hash != 0 &&
        checkpoint->changes_hash !=
            hash_changes(*database_->view(), checkpoint->after_revision, record.revision)) {
      return mismatch("hash");
    }
    point_ = record.point();
    ++checkpoint;
  }
  point_ = segment.header.last;
  return false;
}

}  // namespace gatehouse::backup
