#include "member/backup/writer/log_merger.h"

#include <algorithm>

#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

// Transferring this much takes about as long as a request, so merging would only cost CPU.
constexpr uint64_t kLargeSegmentBytes = uint64_t{1} << 20;
// A backlog must not postpone the next check for long.
constexpr size_t kBatchesPerPass = 2;

// Object names must keep showing where the clock was set back.
bool steps_back(const Header& header) {
  return header.last.time_ms + kClockSkewMs < header.after.time_ms;
}

}  // namespace

size_t merge_batch(const Options& options) {
  return static_cast<size_t>(
      std::clamp<int64_t>(options.snapshot_interval / options.log_interval, 4, 512));
}

Status LogMerger::merge(const Generation& generation) {
  if (generation.snapshots.empty()) return {};
  done_index_ = std::max(done_index_, generation.snapshots.front().point.index);
  LogReader reader(target_, generation, {});
  std::vector<uint64_t> ends;
  for (uint64_t index = done_index_; index < generation.head.last.index;) {
    const std::vector<SegmentName> names = reader.candidates(index);
    index = names.empty() ? generation.end_of_gap(index) : names.front().last.index;
    ends.push_back(index);
  }
  // Near the head, it may still be open which of two writers prevails.
  const size_t settled = ends.size() - std::min(ends.size(), std::max<size_t>(batch_ / 8, 4));
  for (size_t batch = 1; batch <= std::min(settled / batch_, kBatchesPerPass); ++batch) {
    const uint64_t last_index = ends[batch * batch_ - 1];
    while (done_index_ < last_index) {
      const Result<uint64_t> next = merge_run(reader, generation.name, last_index);
      GATEHOUSE_RETURN_IF_ERROR(next.status());
      done_index_ = *next > done_index_ ? *next : *std::ranges::upper_bound(ends, done_index_);
    }
  }
  return {};
}

Result<uint64_t> LogMerger::merge_run(LogReader& reader, const std::string& generation,
                                      uint64_t last_index) {
  Header merged{.last = {.index = done_index_}};
  std::string body;
  std::string delays;
  std::vector<Checkpoint> checkpoints;
  while (merged.last.index < last_index && body.size() < kChunkBytes) {
    const std::vector<SegmentName> names = reader.candidates(merged.last.index);
    if (names.empty() || names.front().bytes >= kLargeSegmentBytes) break;
    const Result<Segment> segment = reader.next(merged.last);
    if (is_damage(segment.status())) break;
    GATEHOUSE_RETURN_IF_ERROR(segment.status());
    const Header& header = segment->header;
    if (header.bytes > 0 || steps_back(header)) break;
    if (body.empty()) {
      merged = header;
      merged.last = header.after;
    }
    if (header.decodes_like_etcd != merged.decodes_like_etcd) break;
    body += encode_records(merged.last, segment->records);
    delays += encode_delays(segment->records);
    checkpoints.insert(checkpoints.end(), segment->checkpoints.begin(), segment->checkpoints.end());
    merged.last = header.last;
  }
  if (checkpoints.size() > 1) {
    merged.changes_hash = 0;
    merged.bytes = checkpoints.size();
    const std::string path = SegmentName{merged.after.index, merged.last}.path(generation);
    GATEHOUSE_RETURN_IF_ERROR(target_.put(
        path,
        encode_object(Kind::kSegment, merged, body, encode_checkpoints(checkpoints) + delays)));
  }
  return merged.last.index;
}

}  // namespace gatehouse::backup
