#include "member/backup/reader/catalog.h"

#include <algorithm>
#include <tuple>

#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

size_t first_segment_past(const std::vector<SegmentName>& segments, uint64_t index) {
  const auto before = [index](const SegmentName& each) { return each.last.index <= index; };
  return static_cast<size_t>(std::partition_point(segments.begin(), segments.end(), before) -
                             segments.begin());
}

Status add_snapshots(Target& target, Generation& generation, bool archived, bool all_manifests) {
  const uint64_t floor = archived ? generation.floors.archive : generation.floors.snapshots;
  Result<std::vector<SnapshotName>> snapshots =
      list_snapshots(target, generation.name, archived, all_manifests ? 0 : floor);
  GATEHOUSE_RETURN_IF_ERROR(snapshots.status());
  (archived ? generation.archive : generation.snapshots) = *std::move(snapshots);
  const std::string directory = generation.name + (archived ? "/archive" : "/parts");
  const Result<Listing> parts = target.list(directory, name_before(floor));
  GATEHOUSE_RETURN_IF_ERROR(parts.status());
  for (const env::DirectoryEntry& entry : *parts) {
    std::optional<SnapshotName> owner = SnapshotName::parse_part(entry.name);
    if (!owner) continue;
    owner->archived = archived;
    generation.parts.push_back({*owner, directory + "/" + entry.name, entry.bytes});
    generation.bytes += entry.bytes;
  }
  return {};
}

// False if the first snapshot lies below the floors, or lacks the segment that should continue it.
bool floors_hold(const Generation& generation) {
  if (generation.snapshots.empty()) return true;
  const uint64_t index = generation.snapshots.front().point.index;
  if (index < generation.floors.snapshots) return false;
  return index >= generation.head.last.index || generation.find_segment(index).has_value();
}

// Objects are read in the reverse of the order in which they are written, so that a running
// member does not make any of them appear to be missing.
Result<Generation> list_generation(Target& target, const std::string& name, const Floors& floors,
                                   bool all_manifests) {
  Generation generation{.name = name, .floors = floors};
  const Result<Object> head = read_object(target, Kind::kHead, head_path(name));
  generation.head_status = head.status();
  if (head.ok()) {
    const Result<Header> latest = read_latest_head(target, name, head->header);
    GATEHOUSE_RETURN_IF_ERROR(latest.status());
    generation.head = *latest;
    generation.writer = head->body;
    std::erase_if(generation.writer, [](unsigned char each) { return each < ' '; });
  } else if (!is_damage(head.status())) {
    return head.status();
  }
  Result<Label> label = read_label(target, name);
  GATEHOUSE_RETURN_IF_ERROR(label.status());
  generation.label = *std::move(label);
  GATEHOUSE_RETURN_IF_ERROR(add_snapshots(target, generation, /*archived=*/true, all_manifests));
  GATEHOUSE_RETURN_IF_ERROR(add_snapshots(target, generation, /*archived=*/false, all_manifests));
  Result<std::vector<SegmentName>> segments = list_segments(target, name, floors.log);
  GATEHOUSE_RETURN_IF_ERROR(segments.status());
  generation.segments = *std::move(segments);
  for (const SegmentName& segment : generation.segments) generation.bytes += segment.bytes;
  return generation;
}

Point listed_end(Target& target, const std::string& generation) {
  const auto snapshots = list_snapshots(target, generation);
  const auto segments = list_segments(target, generation, 0);
  if (!snapshots.ok() || !segments.ok()) return {};
  const Point snapshot = snapshots->empty() ? Point() : snapshots->back().point;
  return segments->empty() || segments->back().last.index < snapshot.index ? snapshot
                                                                           : segments->back().last;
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

uint64_t Generation::covered_ms() const {
  if (head.complete_ms == 0) return updated_ms();
  return std::min(updated_ms(), head.complete_ms + kTimePrecisionMs);
}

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
  return not_found(name + "/log is missing the segments with entries " +
                   std::to_string(point.index + 1) + " to " +
                   std::to_string(end_of_gap(point.index)));
}

uint64_t Generation::end_of_gap(uint64_t index) const {
  const size_t next = first_segment_past(segments, index);
  return next < segments.size() ? segments[next].after_index : end().index;
}

std::vector<Point> Generation::points_at(uint64_t time_ms) const {
  std::vector<Point> listed;
  listed.reserve(segments.size() + 1);
  if (!snapshots.empty()) listed.push_back(snapshots.front().point);
  for (const SegmentName& segment : segments) {
    if (listed.empty() || segment.last.index > listed.back().index) listed.push_back(segment.last);
  }
  std::vector<Point> found;
  uint64_t highest_ms = 0;  // since the last point that was found
  Point closest;
  for (const Point& point : listed) {
    if (point.time_ms > time_ms) {
      highest_ms = std::max(highest_ms, point.time_ms);
      continue;
    }
    if (found.empty() || highest_ms > point.time_ms + kClockSkewMs) found.emplace_back();
    found.back() = point;
    highest_ms = 0;
    if (point.time_ms > closest.time_ms) closest = point;
  }
  // The time may also lie between the last write before a step back and the step itself.
  if (found.size() == 1 && closest.time_ms > found[0].time_ms + kClockSkewMs)
    found.insert(found.begin(), closest);
  return found;
}

uint64_t Generation::log_floor_for(uint64_t index) const {
  uint64_t floor = std::min(index, head.last.index);
  for (size_t i = first_segment_past(segments, index); i < segments.size(); ++i) {
    floor = std::min(floor, segments[i].after_index);
  }
  return floor;
}

Floors Generation::highest_floors() const {
  if (snapshots.empty()) return floors;
  const uint64_t first = snapshots.front().point.index;
  Floors lowest{log_floor_for(first), first, archive.empty() ? 0 : archive.front().point.index};
  for (const SegmentName& segment : segments)
    lowest.log = std::min(lowest.log, segment.after_index);
  for (const Part& part : parts) {
    uint64_t& floor = part.owner.archived ? lowest.archive : lowest.snapshots;
    floor = std::min(floor, part.owner.point.index);
  }
  return floors.combined_with(lowest);
}

Header effective_head(const Header& first, const Header& second) {
  return second.after == first.last && second.writer == first.writer &&
                 second.last.index > first.last.index
             ? second
             : first;
}

Result<Header> read_latest_head(Target& target, const std::string& generation,
                                const Header& first) {
  Header latest = first;
  for (const std::string& path : second_head_paths(generation, first.slot)) {
    const Result<Object> object = read_object(target, Kind::kHead, path);
    if (is_damage(object.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(object.status());
    const Header head = effective_head(first, object->header);
    if (head.last.index > latest.last.index) latest = head;
  }
  return latest;
}

Result<Label> read_label(Target& target, const std::string& generation) {
  const Result<Object> object = read_object(target, Kind::kLabel, label_path(generation));
  Result<Label> label = object.ok() ? decode_label(*object) : Result<Label>(object.status());
  if (is_damage(label.status())) return Label();
  return label;
}

Result<Floors> read_floors(Target& target, const std::string& generation) {
  const Result<Object> object = read_object(target, Kind::kCheck, check_path(generation));
  if (is_damage(object.status()) || is_unreadable(object.status())) return Floors();
  GATEHOUSE_RETURN_IF_ERROR(object.status());
  return decode_floors(object->body);
}

Result<std::vector<std::string>> list_generations(Target& target) {
  const Result<Listing> entries = target.list("", "");
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  std::vector<std::string> names;
  for (const env::DirectoryEntry& entry : *entries) {
    if (entry.directory && is_generation_name(entry.name)) names.push_back(entry.name);
  }
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::vector<SnapshotName>> list_snapshots(Target& target, const std::string& generation,
                                                 bool archived, uint64_t floor) {
  const Result<Listing> entries =
      target.list(generation + (archived ? "/archive" : "/snapshots"), name_before(floor));
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  std::vector<SnapshotName> snapshots;
  for (const env::DirectoryEntry& entry : *entries) {
    if (const auto snapshot = SnapshotName::parse(entry.name)) {
      snapshots.push_back({snapshot->point, snapshot->writer, archived});
    }
  }
  std::sort(snapshots.begin(), snapshots.end(), [](const SnapshotName& a, const SnapshotName& b) {
    return std::tie(a.point.index, a.point.time_ms) < std::tie(b.point.index, b.point.time_ms);
  });
  return snapshots;
}

Result<std::vector<SegmentName>> list_segments(Target& target, const std::string& generation,
                                               uint64_t floor) {
  const Result<Listing> entries = target.list(generation + "/log", name_before(floor));
  GATEHOUSE_RETURN_IF_ERROR(entries.status());
  std::vector<SegmentName> segments;
  for (const env::DirectoryEntry& entry : *entries) {
    if (const auto segment = SegmentName::parse(entry.name)) {
      segments.push_back({segment->after_index, segment->last, entry.bytes});
    }
  }
  std::sort(segments.begin(), segments.end(), [](const SegmentName& a, const SegmentName& b) {
    return std::tie(a.last.index, a.last.time_ms, a.after_index) <
           std::tie(b.last.index, b.last.time_ms, b.after_index);
  });
  return segments;
}

Result<Generation> read_generation(Target& target, const std::string& name, const Floors& floors) {
  return list_generation(target, name, floors, /*all_manifests=*/false);
}

Result<Generation> read_generation(Target& target, const std::string& name) {
  Result<Floors> floors = read_floors(target, name);
  GATEHOUSE_RETURN_IF_ERROR(floors.status());
  // Manifests and archived snapshots are few, so those are always listed from the start.
  floors->archive = 0;
  Result<Generation> generation = list_generation(target, name, *floors, /*all_manifests=*/true);
  if (!generation.ok() || *floors == Floors() || floors_hold(*generation)) return generation;
  return read_generation(target, name, Floors());
}

bool UnreadableGeneration::may_outlast(uint64_t time_ms) const {
  return end.index > 0 ? end.time_ms > time_ms : name > format_basic_time(time_ms);
}

Result<std::vector<Generation>> read_catalog(Target& target,
                                             std::vector<UnreadableGeneration>* unreadable) {
  const Result<std::vector<std::string>> names = list_generations(target);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  std::vector<Generation> catalog;
  for (const std::string& name : *names) {
    Result<Generation> generation = read_generation(target, name);
    if (unreadable != nullptr && is_unreadable(generation.status())) {
      unreadable->push_back({name, generation.status(), listed_end(target, name)});
      continue;
    }
    GATEHOUSE_RETURN_IF_ERROR(generation.status());
    // Some S3 servers keep listing a prefix after its last object is deleted.
    if (generation->end().index > 0 || generation->bytes > 0) {
      catalog.push_back(*std::move(generation));
    }
  }
  return catalog;
}

}  // namespace gatehouse::backup
