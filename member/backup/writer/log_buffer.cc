#include "member/backup/writer/log_buffer.h"

#include <algorithm>

namespace gatehouse::backup {
namespace {

constexpr size_t kRecordsPerLock = 1024;

// Includes the record and the allocator's overhead.
size_t footprint(const Record& record) { return record.request.size() + 2 * sizeof(Record); }

}  // namespace

void LogBuffer::append(const raft::Entry& entry, int64_t revision, uint64_t time_ms,
                       uint64_t earliest_ms) {
  const MutexLock lock(mutex_);
  if (std::exchange(applied_, entry.index) + 1 != entry.index) {
    records_.clear();
    bytes_ = 0;
  }
  if (!is_request(entry)) return;
  while (bytes_ > max_bytes_) pop();
  records_.push_back({entry.index, entry.term, revision, time_ms, entry.data, earliest_ms});
  bytes_ += footprint(records_.back());
}

std::optional<Record> LogBuffer::at(uint64_t index) const {
  const MutexLock lock(mutex_);
  const auto next = first_after(index);
  if (index > applied_ || next == records_.begin()) return std::nullopt;
  return *std::prev(next);
}

LogBuffer::Match LogBuffer::match(const Point& point) const {
  {
    const MutexLock lock(mutex_);
    if (point.index > applied_) return Match::kTooNew;
  }
  const std::optional<Record> record = at(point.index);
  if (!record) return Match::kTooOld;
  // With equal logs, different revisions mean that a member's data has diverged.
  const bool same =
      record->point().fingerprint == point.fingerprint && record->revision == point.revision;
  return same ? Match::kSame : Match::kDifferent;
}

std::vector<Record> LogBuffer::read(uint64_t after, uint64_t last, size_t max_bytes) const {
  std::vector<Record> out;
  for (size_t size = 0;; after = out.back().index) {
    if (out.size() == out.capacity()) out.reserve(2 * out.size());  // outside the lock
    const MutexLock lock(mutex_);
    auto next = first_after(after);
    if (next == records_.begin()) return out;
    for (size_t i = 0; i < kRecordsPerLock; ++i, ++next) {
      if (next == records_.end() || next->index > last || size >= max_bytes) return out;
      out.push_back(*next);
      size += footprint(*next);
    }
  }
}

size_t LogBuffer::bytes() const {
  const MutexLock lock(mutex_);
  return bytes_;
}

void LogBuffer::release_before(uint64_t index) {
  std::vector<Record> released;
  do {
    released.clear();  // outside the lock
    const MutexLock lock(mutex_);
    while (!held_ && released.size() < kRecordsPerLock && !records_.empty() &&
           records_.front().index < index) {
      released.push_back(pop());
    }
  } while (released.size() == kRecordsPerLock);
}

std::deque<Record>::const_iterator LogBuffer::first_after(uint64_t index) const {
  return std::partition_point(records_.begin(), records_.end(),
                              [index](const Record& record) { return record.index <= index; });
}

Record LogBuffer::pop() {
  Record record = std::move(records_.front());
  records_.pop_front();
  bytes_ -= footprint(record);
  return record;
}

}  // namespace gatehouse::backup
