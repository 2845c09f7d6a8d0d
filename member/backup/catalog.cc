#include "member/backup/catalog.h"

#include <algorithm>
#include <tuple>

namespace gatehouse::backup {
namespace {

size_t first_segment_past(const std::vector<SegmentName>& segments, uint64_t index) {
  const auto before = [index](const SegmentName& each) { return each.last.index <= index; };
  return static_cast<size_t>(std::partition_point(segments.begin(), segments.end(), before) -
                             segments.begin());
}

// Objects are read in the reverse of the order in which they are written, so that a running
// member does not make any of them appear to be missing.
Status read_generation(Target& target, Generation& generation) {
  const Result<Object> head = read_object(target, Kind::kHead, head_path(generation.name));
  generation.head_status = head.status();
  if (head.ok()) {
    generation.head = head->header;
  } else if (!is_damage(head.status())) {
    return head.status();
  }
  Result<std::vector<SnapshotName>> snapshots = list_snapshots(target, generation.name);
  GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
  generation.snapshots = *std::move(snapshots);

  const Result<Listing> parts = target.list(generation.name + "/parts");
  GATEHOUSE_RETURN_IF_ERROR(parts.status());
  for (const env::DirectoryEntry& entry : *parts) {
    if (!SnapshotName::parse_part(entry.name)) continue;
    generation.parts.push_back(entry.name);
    generation.bytes += entry.bytes;
  }
  const Result<Listing> log = target.list(generation.name + "/log");
  GATEHOUSE_RETURN_IF_ERROR(log.status());
  for (const env::DirectoryEntry& entry : *log) {
    const std::optional<SegmentName> segment = SegmentName::parse(entry.name);
    if (!segment) continue;
    generation.segments.push_back(*segment);
    generation.bytes += entry.bytes;
  }
  std::sort(generation.segments.begin(), generation.segments.end(),
            [](const SegmentName& a, const SegmentName& b) {
              return std::tie(a.last.index, a.last.time_ms, a.after_index) <
                     std::tie(b.last.index, b.last.time_ms, b.after_index);
            });
  return {};
}

}  // namespace

Point Generation::end() const {
  Point last = head.last;
  // A directory listing can skip a file that is created meanwhile, so a gap beyond the head is
  // not evidence of a loss.
  while (const auto next = find_segment(last.index)) last = segments[*next].last;
  if (!head_status.ok() && !segments.empty()) last = segments.back().last;
  if (!snapshots.empty() && snapshots.back().point.index > last.index) {
    last = snapshots.back().point;
  }
  return last;
}

uint64_t Generation::updated_ms() const { return std::max(head.written_ms, end().time_ms); }

std::optional<size_t> Generation::find_segment(uint64_t index, size_t from) const {
  for (size_t i = std::max(from, first_segment_past(segments, index)); i < segments.size(); ++i) {
    if (segments[i].after_index <= index) return i;
  }
  return std::nullopt;
}

std::vector<Window> Generation::windows() const {
  std::vector<Window> all;
  for (const SnapshotName& snapshot : snapshots) {
    if (!all.empty() && snapshot.point.index <= all.back().last.index) continue;
    Point last = snapshot.point;
    while (const auto next = find_segment(last.index)) last = segments[*next].last;
    all.push_back({snapshot.point, last});
  }
  return all;
}

Status Generation::missing_after(const Point& point) const {
  const size_t next = first_segment_past(segments, point.index);
  const uint64_t until = next < segments.size() ? segments[next].after_index : end().index;
  return not_found(name + "/log is missing the segments with entries " +
                   std::to_string(point.index + 1) + " to " + std::to_string(until));
}

Result<std::vector<std::string>> list_generations(Target& target) {
  const Result<Listing> entries = target.list("");
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  std::vector<std::string> names;
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.directory && is_generation_name(entry.name)) names.push_back(entry.name);
  }
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::vector<SnapshotName>> list_snapshots(Target& target, const std::string& generation) {
  const Result<Listing> entries = target.list(generation + "/snapshots");
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  std::vector<SnapshotName> snapshots;
  for (const env::DirectoryEntry& entry : *entries) {
    if (const auto snapshot = SnapshotName::parse(entry.name)) snapshots.push_back(*snapshot);
  }
  std::sort(snapshots.begin(), snapshots.end(), [](const SnapshotName& a, const SnapshotName& b) {
    return std::tie(a.point.index, a.point.time_ms) < std::tie(b.point.index, b.point.time_ms);
  });
  return snapshots;
}

Result<std::vector<Generation>> read_catalog(Target& target) {
  const Result<std::vector<std::string>> names = list_generations(target);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  std::vector<Generation> catalog;
  for (const std::string& name : *names) {
    Generation generation{name};
    GATEHOUSE_RETURN_IF_ERROR(read_generation(target, generation));
    // Some S3 servers keep listing a prefix after its last object is deleted.
    if (generation.end().index > 0 || generation.bytes > 0) {
      catalog.push_back(std::move(generation));
    }
  }
  return catalog;
}

}  // namespace gatehouse::backup
