#include "member/backup/retention.h"

#include <algorithm>

namespace gatehouse::backup {
namespace {

// A generation that is in use is updated more often than this.
constexpr uint64_t kInactiveMs = 60'000;
// Until then, parts without a manifest may belong to an upload in progress.
constexpr uint64_t kAbandonedUploadMs = uint64_t{6} * 3'600'000;

bool is_older(uint64_t time_ms, uint64_t age_ms, uint64_t now_ms) {
  return time_ms <= now_ms && now_ms - time_ms >= age_ms;
}

bool is_obsolete(const Generation& generation, const std::vector<Generation>& catalog,
                 uint64_t now_ms, uint64_t retention_ms) {
  const uint64_t updated_ms = generation.updated_ms();
  if (!is_older(updated_ms, std::max(retention_ms, kInactiveMs), now_ms)) return false;
  if (generation.snapshots.empty()) return is_older(updated_ms, kAbandonedUploadMs, now_ms);
  return std::any_of(catalog.begin(), catalog.end(), [&](const Generation& other) {
    if (other.snapshots.empty() || other.updated_ms() <= updated_ms) return false;
    const Point& first = other.snapshots.front().point;
    return first.revision >= generation.end().revision &&
           is_older(first.time_ms, retention_ms, now_ms);
  });
}

// Adds everything that is only needed for points before `index`.
void expire_before(const Generation& generation, uint64_t index, uint64_t now_ms,
                   std::vector<std::string>& paths) {
  const std::vector<SnapshotName>& snapshots = generation.snapshots;
  for (const SnapshotName& snapshot : snapshots) {
    if (snapshot.point.index < index) paths.push_back(snapshot.path(generation.name));
  }
  for (const std::string& part : generation.parts) {
    const SnapshotName owner = *SnapshotName::parse_part(part);
    const bool abandoned = is_older(owner.point.time_ms, kAbandonedUploadMs, now_ms) &&
                           std::find(snapshots.begin(), snapshots.end(), owner) == snapshots.end();
    if (owner.point.index < index || abandoned) paths.push_back(generation.name + "/parts/" + part);
  }
  for (const SegmentName& segment : generation.segments) {
    if (segment.last.index <= index) paths.push_back(segment.path(generation.name));
  }
}

}  // namespace

std::vector<std::string> expired_objects(const std::vector<Generation>& catalog, uint64_t now_ms,
                                         uint64_t retention_ms) {
  std::vector<std::string> paths;
  for (const Generation& generation : catalog) {
    if (is_obsolete(generation, catalog, now_ms, retention_ms)) {
      expire_before(generation, UINT64_MAX, now_ms, paths);
      paths.push_back(claim_path(generation.name));
      paths.push_back(head_path(generation.name));
      continue;
    }
    uint64_t base = 0;
    for (const SnapshotName& snapshot : generation.snapshots) {
      if (is_older(snapshot.point.time_ms, retention_ms, now_ms)) base = snapshot.point.index;
    }
    expire_before(generation, base, now_ms, paths);
  }
  return paths;
}

}  // namespace gatehouse::backup
