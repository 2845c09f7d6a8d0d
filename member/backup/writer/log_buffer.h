// LogBuffer: the applied requests that are not known to be in the backup yet, preceded by the last
// one that is. It shares their bytes with the Raft log and never has a gap.
//
// Thread-safe. The lock is held for a bounded number of records, so append() does not stall.
#pragma once

#include <atomic>
#include <deque>
#include <optional>
#include <vector>

#include "common/base/mutex.h"
#include "member/backup/format.h"
#include "member/raft/types.h"

namespace gatehouse::backup {

// Whether the entry belongs in a backup. The others change nothing that a restore keeps, and a
// login contains a token that the cluster accepts.
bool is_request(const raft::Entry& entry);

class LogBuffer {
 public:
  // Bounds the memory that an unavailable target costs. The oldest records are dropped first.
  static constexpr size_t kDefaultMaxBytes = size_t{128} << 20;

  enum class Match : uint8_t {
    kSame,       // the point is part of this member's history
    kDifferent,  // it is not
    kTooOld,     // unknown: it precedes the buffer
    kTooNew,     // unknown: its index has not been applied
  };

  explicit LogBuffer(size_t max_bytes = kDefaultMaxBytes) : max_bytes_(max_bytes) {}

  // Takes every applied entry. A jump in the index, caused by a Raft snapshot, empties the buffer.
  void append(const raft::Entry& entry, int64_t revision, uint64_t time_ms,
              uint64_t earliest_ms = 0);

  // The last request at or before `index`, if the buffer covers that index.
  std::optional<Record> at(uint64_t index) const;
  Match match(const Point& point) const;
  // The records in (after, last], up to the one that reaches `max_bytes`. Empty if the buffer does
  // not go back to `after`.
  std::vector<Record> read(uint64_t after, uint64_t last, size_t max_bytes) const;
  size_t bytes() const;

  // Drops the records before at(index), unless the buffer is held.
  void release_before(uint64_t index);
  void hold(bool held) { held_ = held; }

 private:
  std::deque<Record>::const_iterator first_after(uint64_t index) const REQUIRES(mutex_);
  Record pop() REQUIRES(mutex_);

  const size_t max_bytes_;
  std::atomic<bool> held_{false};
  mutable Mutex mutex_;
  std::deque<Record> records_ GUARDED_BY(mutex_);
  // Releases up to 0.2.0 also ship logins, so the head that they write may name one.
  std::deque<Point> logins_ GUARDED_BY(mutex_);
  uint64_t released_index_ GUARDED_BY(mutex_) = 0;  // a login at this index is never dropped
  size_t bytes_ GUARDED_BY(mutex_) = 0;
  uint64_t applied_ GUARDED_BY(mutex_) = 0;
};

}  // namespace gatehouse::backup
