#include "member/backup/writer/log_buffer.h"

#include <algorithm>

#include "member/apply/request.h"

namespace gatehouse::backup {
namespace {

constexpr size_t kRecordsPerLock = 1024;
constexpr size_t kMaxLogins = 65'536;

// Includes the record and the allocator's overhead.
size_t footprint(const Record& record) { return record.request.size() + 2 * sizeof(Record); }

bool is_login(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal) return false;
  const std::optional<apply::Request> request = apply::parse_request(entry.data.view());
  return request && request->kind == apply::Kind::kAuthenticate;
}

}  // namespace

bool is_request(const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && entry.data.size() > 0 && !is_login(entry);
}

void LogBuffer::append(const raft::Entry& entry, int64_t revision, uint64_t time_ms,
                       uint64_t earliest_ms) {
  const MutexLock lock(mutex_);
  if (std::exchange(applied_, entry.index) + 1 != entry.index) {
    records_.clear();
    logins_.clear();
    bytes_ = 0;
  }
  if (!is_request(entry)) {
    if (!is_login(entry)) return;
    if (logins_.size() == kMaxLogins) {
      logins_.erase(logins_.begin() + (logins_.front().index == released_index_ ? 1 : 0));
    }
    logins_.push_back(Record{entry.index, entry.term, revision, time_ms, entry.data}.point());
    return;
  }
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
  std::optional<Point> login;
  {
    const MutexLock lock(mutex_);
    if (point.index > applied_) return Match::kTooNew;
    const auto found = std::ranges::lower_bound(logins_, point.index, {}, &Point::index);
    if (found != logins_.end() && found->index == point.index) login = *found;
  }
  const std::optional<Record> record = at(point.index);
  if (!record) return Match::kTooOld;
  const Point own = login ? *login : record->point();
  // With equal logs, different revisions mean that a member's data has diverged.
  const bool same = own.fingerprint == point.fingerprint && own.revision == point.revision;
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
    released_index_ = index;
    while (!held_ && released.size() < kRecordsPerLock && records_.size() > 1 &&
           records_[1].index <= index) {
      released.push_back(pop());
    }
    while (!logins_.empty() && !records_.empty() && logins_.front().index < records_.front().index)
      logins_.pop_front();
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
