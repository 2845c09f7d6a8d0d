#include "member/backup/writer/retention.h"

#include <algorithm>
#include <set>

#include "member/backup/clock.h"
#include "member/backup/reader/snapshot_reader.h"

namespace gatehouse::backup {
namespace {

// Until then, parts without a manifest may belong to an upload in progress.
constexpr uint64_t kAbandonedUploadMs = uint64_t{6} * 3'600'000;

// Its age is the time since the generation was last written.
std::string head_version(const Generation& generation) {
  return head_path(generation.name) + "@" + std::to_string(generation.end().index) + "-" +
         std::to_string(generation.head.written_ms);
}

Retention::Paths parts_without_manifest(const Generation& generation) {
  Retention::Paths paths;
  for (const Part& part : generation.parts) {
    const auto& owners = part.owner.archived ? generation.archive : generation.snapshots;
    if (std::ranges::find(owners, part.owner) == owners.end()) paths.push_back(part.path);
  }
  return paths;
}

// Adds everything outside the archive that is only needed for points before `index`.
void expire_before(const Generation& generation, uint64_t index, Retention::Paths& paths) {
  for (const SnapshotName& snapshot : generation.snapshots) {
    if (snapshot.point.index < index) paths.push_back(snapshot.path(generation.name));
  }
  for (const auto& [owner, path, bytes] : generation.parts) {
    if (owner.point.index < index && !owner.archived) paths.push_back(path);
  }
  for (const SegmentName& segment : generation.segments) {
    if (segment.last.index <= index) paths.push_back(segment.path(generation.name));
  }
}

}  // namespace

Status Retention::update_ages() {
  std::vector<std::string> names;
  for (const Generation& generation : catalog_) {
    names.push_back(head_version(generation));
    for (const auto* list : {&generation.snapshots, &generation.archive}) {
      for (const SnapshotName& snapshot : *list) names.push_back(snapshot.path(generation.name));
    }
    for (std::string& path : parts_without_manifest(generation)) names.push_back(std::move(path));
    if (generation.snapshots.empty()) continue;
    const SnapshotName& latest = generation.snapshots.back();
    const Result<Manifest> manifest = read_manifest(target_, generation.name, latest);
    if (is_unreadable(manifest.status())) {
      unreadable_[generation.name] = manifest.status();
      continue;
    }
    if (is_damage(manifest.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(manifest.status());
    ages_.load(latest.path(generation.name), manifest->body.ages_ms);
  }
  ages_.retain(names);
  return {};
}

Result<Retention::Paths> Retention::expired(const Generation& own) {
  Paths paths;
  expire_abandoned_parts(own, paths);
  if (own.snapshots.empty()) return paths;
  current_ = rules_.minimum;
  const Result<Policy> latest = policy_of(own, own.snapshots.back());
  GATEHOUSE_RETURN_IF_ERROR(latest.status());
  current_ = *latest;
  if (current_.retention_ms == 0) return paths;

  const Result<uint64_t> base = find_base(own);
  GATEHOUSE_RETURN_IF_ERROR(base.status());
  expire_before(own, *base, paths);
  GATEHOUSE_RETURN_IF_ERROR(expire_merged(own, *base, paths));
  GATEHOUSE_RETURN_IF_ERROR(expire_archive(own, 0, paths).status());
  for (const Generation& other : catalog_) {
    if (!is_superseded(other, own) || unreadable_.contains(other.name)) continue;
    Paths superseded;
    const Status status = expire_superseded(other, own, superseded);
    if (is_unreadable(status)) continue;
    GATEHOUSE_RETURN_IF_ERROR(status);
    paths.insert(paths.end(), superseded.begin(), superseded.end());
  }
  std::set<std::string> seen;
  std::erase_if(paths, [&seen](const std::string& path) { return !seen.insert(path).second; });
  return paths;
}

Retention::Paths Retention::all_objects(const Generation& generation) {
  const std::string& name = generation.name;
  Paths paths;
  expire_before(generation, UINT64_MAX, paths);
  for (const SnapshotName& snapshot : generation.archive) paths.push_back(snapshot.path(name));
  for (const Part& part : generation.parts) {
    if (part.owner.archived) paths.push_back(part.path);
  }
  paths.insert(paths.end(), {claim_path(name), check_path(name)});
  for (uint64_t slot = 0; slot <= (generation.head.slot == 0 ? 0 : kHeadSlots); ++slot) {
    for (std::string& path : second_head_paths(name, slot)) paths.push_back(std::move(path));
  }
  paths.insert(paths.end(), {head_path(name), label_path(name)});
  return paths;
}

Result<Policy> Retention::policy_of(const Generation& generation, const SnapshotName& snapshot) {
  const Result<Manifest> manifest = read_manifest(target_, generation.name, snapshot);
  if (!manifest.ok() && !is_damage(manifest.status())) return manifest.status();
  const Policy policy = manifest.ok() ? current_.combined_with(manifest->body.policy) : current_;
  return Policy{rules_.retention_ms.value_or(policy.retention_ms),
                rules_.daily.value_or(policy.daily), rules_.weekly.value_or(policy.weekly)};
}

Result<bool> Retention::is_intact(const Generation& generation, const SnapshotName& snapshot) {
  const auto ignore = [](const Header&, const Object&) { return Status(); };
  const Result<Manifest> manifest = read_snapshot(target_, generation.name, snapshot, ignore);
  if (!manifest.ok() && !is_damage(manifest.status())) return manifest.status();
  if (!manifest.ok()) damage_.insert(manifest.status().message());
  return manifest.ok();
}

// The index of the snapshot from which the oldest retained point is replayed.
Result<uint64_t> Retention::find_base(const Generation& generation) {
  const std::vector<SnapshotName>& snapshots = generation.snapshots;
  size_t base = 0;
  for (; base + 1 < snapshots.size(); ++base) {
    const Result<Policy> policy = policy_of(generation, snapshots[base]);
    GATEHOUSE_RETURN_IF_ERROR(policy.status());
    const SnapshotName& successor = snapshots[base + 1];
    if (ages_.observe(successor.path(generation.name)) < policy->retention_ms) break;
  }
  for (; snapshots[base].point.index > snapshots.front().point.index; --base) {
    const Result<bool> intact = is_intact(generation, snapshots[base]);
    GATEHOUSE_RETURN_IF_ERROR(intact.status());
    if (*intact) break;
  }
  // An upload of an earlier state may still be in progress while the first snapshot is recent.
  const bool recent =
      base == 0 && ages_.observe(snapshots[0].path(generation.name)) < current_.retention_ms;
  return recent ? uint64_t{0} : snapshots[base].point.index;
}

// A segment goes only in favor of a strictly larger one, so two members that prune at once cannot
// each delete what the other relies on.
Status Retention::expire_merged(const Generation& generation, uint64_t base, Paths& paths) {
  std::vector<SegmentName> segments = generation.segments;
  std::ranges::sort(segments, {}, [](const SegmentName& each) {
    return std::pair(each.last.index, UINT64_MAX - each.after_index);
  });
  for (size_t i = 0; i + rules_.merge_grace < segments.size(); ++i) {
    const SegmentName& cover = segments[i];
    if (cover.last.index <= base) continue;
    Paths covered;
    for (size_t j = i; j > 0 && segments[j - 1].last.index > cover.after_index; --j) {
      const SegmentName& each = segments[j - 1];
      const bool smaller =
          each.last.index - each.after_index < cover.last.index - cover.after_index;
      if (smaller && each.after_index >= cover.after_index)
        covered.push_back(each.path(generation.name));
    }
    if (covered.empty()) continue;
    const std::string path = cover.path(generation.name);
    const Result<Object> object = read_object(target_, Kind::kSegment, path);
    if (object.status().code() == StatusCode::kDataLoss) damage_.insert(object.status().message());
    if (is_damage(object.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(object.status());
    const Header& header = object->header;
    if (header.bytes > 0 &&
        SegmentName{header.after.index, header.last}.path(generation.name) == path &&
        decode_records(*object).ok()) {
      paths.insert(paths.end(), covered.begin(), covered.end());
    }
  }
  return {};
}

void Retention::expire_abandoned_parts(const Generation& generation, Paths& paths) {
  for (std::string& path : parts_without_manifest(generation)) {
    if (ages_.observe(path) >= kAbandonedUploadMs) paths.push_back(std::move(path));
  }
}

// An idle cluster adds no snapshots, so each one stands for all days until the next.
Result<size_t> Retention::expire_archive(const Generation& generation, uint64_t ended_ms,
                                         Paths& paths) {
  const std::vector<SnapshotName>& archive = generation.archive;
  size_t kept = 0;
  uint64_t next_daily_ms = ended_ms;
  uint64_t next_weekly_ms = ended_ms;
  for (size_t i = archive.size(); i-- > 0;) {
    const Result<Policy> policy = policy_of(generation, archive[i]);
    GATEHOUSE_RETURN_IF_ERROR(policy.status());
    const std::string path = archive[i].path(generation.name);
    const bool weekly =
        i == 0 || week_of(archive[i - 1].point.time_ms) != week_of(archive[i].point.time_ms);
    const bool keep = next_daily_ms / kDayMs < policy->daily ||
                      (weekly && next_weekly_ms / kWeekMs < policy->weekly);
    next_daily_ms = ages_.observe(path);
    if (weekly) next_weekly_ms = next_daily_ms;
    if (keep) {
      ++kept;
      continue;
    }
    paths.push_back(path);
    for (const Part& part : generation.parts) {
      if (part.owner == archive[i]) paths.push_back(part.path);
    }
  }
  return kept;
}

// Copies of a cluster's volumes share its history. Their generations overlap, in their indexes or
// in time, and then only an operator knows which one matters.
bool Retention::is_superseded(const Generation& generation, const Generation& own) const {
  if (&generation == &own || !generation.same_history(own)) return false;
  if (generation.snapshots.empty() && generation.archive.empty()) return true;
  const auto overlaps = [&](const Generation& other) {
    return &other != &generation && other.same_history(own) && !other.snapshots.empty() &&
           !other.precedes(generation) && !generation.precedes(other);
  };
  return generation.precedes(own) && generation.updated_ms() <= own.label.start_ms + kInactiveMs &&
         std::ranges::none_of(catalog_, overlaps);
}

Status Retention::expire_superseded(const Generation& generation, const Generation& own,
                                    Paths& paths) {
  const uint64_t ended_ms = ages_.observe(head_version(generation));
  if (ended_ms < (generation.snapshots.empty() ? kAbandonedUploadMs : kInactiveMs)) return {};
  for (const SnapshotName& snapshot : generation.snapshots) {
    const Result<Policy> policy = policy_of(generation, snapshot);
    if (!policy.ok() || ended_ms < policy->retention_ms) return policy.status();
  }
  if (!generation.snapshots.empty()) {
    const Result<bool> replaced = is_intact(own, own.snapshots.back());
    if (!replaced.ok() || !*replaced) return replaced.status();
  }
  expire_before(generation, UINT64_MAX, paths);
  const Result<size_t> archived = expire_archive(generation, ended_ms, paths);
  if (!archived.ok() || *archived > 0) return archived.status();
  for (std::string& path : all_objects(generation)) paths.push_back(std::move(path));
  return {};
}

}  // namespace gatehouse::backup
