#include "member/backup/replayer.h"

#include <algorithm>

#include "member/backup/state_hash.h"

namespace gatehouse::backup {
namespace {

// An hour of log is thousands of small objects, so the latency of S3 would dominate.
constexpr size_t kPrefetchSegments = 8;

Status misplaced(const std::string& path) {
  return data_loss(path + " is damaged: its contents do not match its name");
}

}  // namespace

Status Replayer::load(const SnapshotName& snapshot, const Progress& progress) {
  const std::string path = snapshot.path(generation_.name);
  const Result<Object> manifest = read_object(target_, Kind::kSnapshot, path);
  GATEHOUSE_RETURN_IF_ERROR(manifest.status());
  const Header& header = manifest->header;
  if (SnapshotName{header.last, header.writer}.path(generation_.name) != path) {
    return misplaced(path);
  }
  GATEHOUSE_RETURN_IF_ERROR(download(snapshot, header, progress));
  auto database = Database::open(options_.path, static_cast<int64_t>(header.minimum_lease_ttl));
  GATEHOUSE_RETURN_IF_ERROR(database.status().with_context(path));
  if ((*database)->revision() != header.last.revision) return misplaced(path);
  database_ = *std::move(database);
  point_ = header.last;
  return options_.temporary ? env::DiskFileSystem().remove_file(options_.path) : Status();
}

Status Replayer::download(const SnapshotName& snapshot, const Header& manifest,
                          const Progress& progress) {
  env::DiskFileSystem files;
  const auto file = files.open(options_.path, env::OpenMode::kCreate);
  if (!file.ok()) return unavailable(file.status().message());  // not a fault of the backup
  GATEHOUSE_RETURN_IF_ERROR((*file)->truncate(0));
  for (uint64_t number = 0, offset = 0; offset < manifest.bytes; ++number) {
    const std::string path = snapshot.part_path(generation_.name, number);
    const Result<Object> part = read_object(target_, Kind::kPart, path);
    GATEHOUSE_RETURN_IF_ERROR(part.status());
    if (part->header.last != manifest.last || part->header.writer != manifest.writer ||
        part->header.bytes != offset) {
      return misplaced(path);
    }
    GATEHOUSE_RETURN_IF_ERROR((*file)->write_at(offset, part->body));
    offset += part->body.size();
    progress(offset, manifest.bytes);
  }
  return {};
}

Status Replayer::advance(const Goal& goal, const Progress& progress) {
  const uint64_t first = point_.index;
  const uint64_t last = std::min(goal.index, generation_.end().index);
  const auto beyond =
      std::find_if(generation_.segments.begin(), generation_.segments.end(),
                   [&](const SegmentName& segment) { return !goal.includes(segment.last); });
  const uint64_t estimate = beyond == generation_.segments.end() ? last : beyond->last.index;
  while (point_.index < last) {
    const Result<Segment> segment = next_segment();
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    const Result<bool> reached = apply(*segment, goal);
    if (!reached.ok() || *reached) return reached.status();
    progress(point_.index - first, std::max(estimate, point_.index) - first);
  }
  return {};
}

Result<Replayer::Segment> Replayer::next_segment() {
  Status damage;
  for (auto position = generation_.find_segment(point_.index); position;
       position = generation_.find_segment(point_.index, *position + 1)) {
    Result<Segment> segment = read_segment(*position);
    if (segment.ok() && !damage.ok()) options_.on_bypassed(damage);
    if (!is_damage(segment.status())) return segment;
    damage = segment.status();
  }
  return damage.ok() ? generation_.missing_after(point_) : damage;
}

Result<Replayer::Segment> Replayer::read_segment(size_t position) {
  const size_t end = std::min(position + kPrefetchSegments, generation_.segments.size());
  std::erase_if(prefetched_,
                [&](const auto& each) { return each.first < position || each.first >= end; });
  for (size_t i = position; i < end; ++i) {
    if (prefetched_.contains(i)) continue;
    prefetched_[i] = std::async(read_object, std::ref(target_), Kind::kSegment,
                                generation_.segments[i].path(generation_.name));
  }
  const Result<Object> object = prefetched_.extract(position).mapped().get();
  GATEHOUSE_RETURN_IF_ERROR(object.status());
  const Header& header = object->header;
  const std::string path = generation_.segments[position].path(generation_.name);
  if (SegmentName{header.after.index, header.last}.path(generation_.name) != path) {
    return misplaced(path);
  }
  Result<std::vector<Record>> records = decode_records(*object);
  GATEHOUSE_RETURN_IF_ERROR(records.status().with_context(path + " is damaged"));

  const auto next = std::partition_point(records->begin(), records->end(), [&](const Record& each) {
    return each.index <= point_.index;
  });
  const Point link = next == records->begin() ? header.after : std::prev(next)->point();
  if (link.fingerprint != point_.fingerprint) {
    return data_loss(path + " belongs to a different history");
  }
  records->erase(records->begin(), next);
  return Segment{path, header, *std::move(records)};
}

Result<bool> Replayer::apply(const Segment& segment, const Goal& goal) {
  const auto mismatch = [&](const std::string& what) {
    return data_loss("replaying " + segment.path + " does not produce the " + what +
                     " that the member recorded");
  };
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
  }
  const Header& header = segment.header;
  if (options_.check_results && header.changes_hash != 0 &&
      header.changes_hash !=
          hash_changes(*database_->view(), header.after.revision, header.last.revision)) {
    return mismatch("hash");
  }
  point_ = header.last;
  return false;
}

}  // namespace gatehouse::backup
