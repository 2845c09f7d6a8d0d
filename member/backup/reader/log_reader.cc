#include "member/backup/reader/log_reader.h"

#include <algorithm>

namespace gatehouse::backup {
namespace {

// Longer than the branch that a copy of the cluster can write before it notices the other writer.
constexpr int kBranchDepth = 4;

bool is_other_branch(const Segment& segment, const Point& point) {
  return point.fingerprint != 0 && segment.header.after.fingerprint != point.fingerprint;
}

}  // namespace

LogReader::LogReader(Target& target, Generation generation, Options options)
    : target_(target), generation_(std::move(generation)), options_(std::move(options)) {
  index_segments();
}

void LogReader::index_segments() {
  lowest_after_.resize(generation_.segments.size());
  uint64_t lowest = UINT64_MAX;
  for (size_t i = lowest_after_.size(); i-- > 0;) {
    lowest = std::min(lowest, generation_.segments[i].after_index);
    lowest_after_[i] = lowest;
  }
}

std::vector<SegmentName> LogReader::candidates(uint64_t index) const {
  std::vector<SegmentName> found;
  auto i =
      static_cast<size_t>(std::ranges::upper_bound(lowest_after_, index) - lowest_after_.begin());
  while (i-- > 0) {
    const SegmentName& segment = generation_.segments[i];
    if (segment.last.index <= index) break;
    if (segment.after_index <= index) found.push_back(segment);
  }
  return found;
}

Result<Segment> LogReader::next(const Point& point) {
  Result<Segment> segment = choose(point);
  if (!is_damage(segment.status())) return segment;
  Result<std::vector<SegmentName>> segments =
      list_segments(target_, generation_.name, generation_.floors.log);
  GATEHOUSE_RETURN_IF_ERROR(segments.status());
  generation_.segments = *std::move(segments);
  index_segments();
  return choose(point);
}

void LogReader::prefetch(uint64_t index) {
  std::vector<std::string> paths;
  while (paths.size() < options_.prefetch) {
    const std::vector<SegmentName> names = candidates(index);
    if (names.empty()) break;
    paths.push_back(names.front().path(generation_.name));
    index = names.front().last.index;
  }
  std::erase_if(fetched_,
                [&](const auto& each) { return std::ranges::count(paths, each.first) == 0; });
  for (const std::string& path : paths) {
    if (!fetched_.contains(path))
      fetched_[path] = std::async(&Target::get, &target_, path, kChunkBytes);
  }
}

Result<Segment> LogReader::choose(const Point& point) {
  prefetch(point.index);
  const std::vector<SegmentName> names = candidates(point.index);
  if (names.empty()) return generation_.missing_after(point);
  Status refusal;  // of the last segment that cannot be used
  Status damage;
  std::optional<Segment> chosen;
  for (const SegmentName& name : names) {
    Result<Segment> segment = read(name, point, options_.records);
    if (is_damage(segment.status())) {
      refusal = damage = segment.status();
      continue;
    }
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    if (is_other_branch(*segment, point)) {
      refusal = data_loss(segment->path + " belongs to a different history");
      continue;
    }
    const bool certain = names.size() == 1 || segment->header.bytes > 0;
    const Result<bool> continued = is_continued(segment->header.last, certain ? 0 : kBranchDepth);
    GATEHOUSE_RETURN_IF_ERROR(continued.status());
    if (*continued || !chosen) chosen = *std::move(segment);
    if (*continued) break;
  }
  if (!chosen) return refusal;
  if (damage.code() == StatusCode::kDataLoss) options_.on_bypassed(damage);
  return *std::move(chosen);
}

// Two clusters that were started from copies of the same volumes can both append to one point.
// The log is the branch that goes on.
Result<bool> LogReader::is_continued(const Point& point, int depth) {
  if (depth == 0 || point.fingerprint == generation_.head.last.fingerprint) return true;
  for (const SegmentName& name : candidates(point.index)) {
    const Result<Segment> segment = read(name, point, /*records=*/false);
    if (is_damage(segment.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    if (is_other_branch(*segment, point)) continue;
    Result<bool> continued = is_continued(segment->header.last, depth - 1);
    if (!continued.ok() || *continued) return continued;
  }
  return false;
}

Result<Segment> LogReader::read(const SegmentName& name, const Point& point, bool records) {
  const std::string path = name.path(generation_.name);
  const Result<std::string> bytes =
      fetched_.contains(path) ? fetched_[path].get() : target_.get(path, kChunkBytes);
  records = records || name.after_index != point.index;
  const Result<Object> object = decode_fetched(Kind::kSegment, path, bytes, records);
  GATEHOUSE_RETURN_IF_ERROR(object.status());
  Segment segment{path, object->header};
  Header& header = segment.header;
  if (SegmentName{header.after.index, header.last}.path(generation_.name) != path) {
    return misplaced(path);
  }
  if (records) {
    Result<std::vector<Record>> all = decode_records(*object);
    GATEHOUSE_RETURN_IF_ERROR(all.status().with_context(path + " is damaged"));
    Result<std::vector<Checkpoint>> checkpoints = decode_trailer(object->trailer, *all);
    GATEHOUSE_RETURN_IF_ERROR(checkpoints.status().with_context(path + " is damaged"));
    if (checkpoints->empty()) {
      checkpoints->push_back({header.last.index, header.after.revision, header.changes_hash});
    }
    const auto precedes_point = [&](const auto& each) { return each.index <= point.index; };
    const auto first = std::ranges::partition_point(*all, precedes_point);
    if (first != all->begin()) header.after = std::prev(first)->point();
    all->erase(all->begin(), first);
    std::erase_if(*checkpoints, precedes_point);
    segment.records = *std::move(all);
    segment.checkpoints = *std::move(checkpoints);
  }
  return segment;
}

}  // namespace gatehouse::backup
