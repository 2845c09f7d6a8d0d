#include "member/backup/writer/chain_checker.h"

#include <algorithm>

#include "member/backup/reader/log_reader.h"
#include "member/backup/reader/snapshot_reader.h"

namespace gatehouse::backup {

std::string Verdict::encode(const Floors& floors) const {
  return encode_object(Kind::kCheck,
                       {.written_ms = time_ms,
                        .last = passed,
                        .after = {.index = snapshot_index},
                        .bytes = static_cast<uint64_t>(state)},
                       encode_floors(floors));
}

Verdict Verdict::decode(const Header& header) {
  const bool known = header.bytes <= static_cast<uint64_t>(State::kDamaged);
  return {known ? static_cast<State>(header.bytes) : State::kUnknown, header.last,
          header.after.index, header.written_ms};
}

void ChainChecker::reset() {
  snapshot_ = {};
  passed_ = {};
}

Status ChainChecker::check(const Generation& generation) {
  CHECK(!generation.snapshots.empty());
  GATEHOUSE_RETURN_IF_ERROR(check_snapshot(generation));
  return check_log(generation);
}

Status ChainChecker::check_snapshot(const Generation& generation) {
  const SnapshotName& latest = generation.snapshots.back();
  Sizes listed;
  for (const Part& part : generation.parts) {
    if (part.owner == latest) listed[part.path] = part.bytes;
  }
  if (latest == snapshot_ && listed == parts_) {
    Status status = read_manifest(target_, generation.name, latest).status();
    if (!is_damage(status)) return status;
  }
  reset();
  const auto ignore = [](const Header&, const Object&) { return Status(); };
  const Result<Manifest> manifest = read_snapshot(target_, generation.name, latest, ignore);
  GATEHOUSE_RETURN_IF_ERROR(manifest.status());
  snapshot_ = latest;
  parts_ = std::move(listed);
  start_ = passed_ = manifest->header.last;
  return {};
}

Status ChainChecker::check_log(const Generation& generation) {
  uint64_t listed = start_.index;
  while (const auto next = generation.find_segment(listed))
    listed = generation.segments[*next].last.index;
  if (listed < std::min(passed_.index, generation.head.last.index)) passed_ = start_;
  Sizes sizes;
  for (const SegmentName& segment : generation.segments) {
    if (segment.last.index <= start_.index) continue;
    const std::string path = segment.path(generation.name);
    const auto known = segments_.find(path);
    if (known != segments_.end() && known->second != segment.bytes) passed_ = start_;
    sizes[path] = segment.bytes;
  }
  segments_ = std::move(sizes);

  LogReader reader(target_, generation, {.records = false});
  while (passed_.index < generation.head.last.index) {
    const Result<Segment> segment = reader.next(passed_);
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    passed_ = segment->header.last;
  }
  return {};
}

}  // namespace gatehouse::backup
