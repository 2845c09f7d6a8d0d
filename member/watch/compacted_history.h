// CompactedHistory: views from just before recent compactions, for watchers that are still behind.
//
// A watcher that waits for its client holds a position but no events, so a compaction right after
// a burst would cancel it although its client reads at full speed. Such a watcher catches up from
// these views instead. A view is released when no watcher needs it, when it exceeds the limit on
// pinned memory, or after kMaxAgeMs.
//
// Thread: the group's.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "common/base/status.h"
#include "common/env/executor.h"
#include "member/mvcc/store.h"
#include "member/watch/feed.h"

namespace gatehouse::watch {

class CompactedHistory {
 public:
  // Without writes no limit is reached, but a view keeps even a defragmented file on the disk.
  static constexpr uint64_t kMaxAgeMs = 30'000;

  // Whether a watcher may read a revision from `first` to `last` next.
  using Needed = std::function<bool(int64_t first, int64_t last)>;
  // See WatchGroupOptions::limit_pin.
  using LimitPin = std::function<std::function<Status()>()>;

  CompactedHistory(env::Executor& executor, Needed needed, LimitPin limit_pin);

  // In the order of revisions.
  void add(WatchFeed::Compaction compaction);
  // The view before the first remaining compaction at or above `revision`, or null. It lacks that
  // revision if an earlier view was released.
  std::shared_ptr<const mvcc::View> find(int64_t revision) const;
  // Releases the views that are due. Also runs on a timer.
  void trim();

 private:
  struct Entry {
    WatchFeed::Compaction compaction;
    uint64_t expires_ms;
    std::function<Status()> check_pin;  // may be null
  };

  bool keeps(const Entry& entry) const;

  env::Executor& executor_;
  const Needed needed_;
  const LimitPin limit_pin_;
  std::deque<Entry> entries_;
  env::Timer timer_;
};

}  // namespace gatehouse::watch
