// HighWater: the highest revision or term noted so far, with a way to forget what a restore has
// undone: call mark(), get the cluster's value with a linearizable read, and pass it to
// settle(). Whatever was noted before mark() and is higher belongs to a lost history.
//
// Thread: any for note() and get(); one for mark() and settle().
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "common/base/raise.h"

namespace gatehouse::mirror {

class HighWater {
 public:
  int64_t get() const { return value_.load(); }
  void note(int64_t revision) {
    raise(since_mark_, revision);  // first, so that settle() cannot miss it
    raise(value_, revision);
  }

  void mark() { since_mark_.store(0); }
  // Returns whether the value was lowered.
  bool settle(int64_t cluster_revision) {
    const int64_t before = get();
    const int64_t limit = std::max(cluster_revision, since_mark_.load());
    if (before <= limit) return false;
    value_.store(limit);
    raise(value_, since_mark_.load());
    return true;
  }

 private:
  std::atomic<int64_t> value_{0};
  std::atomic<int64_t> since_mark_{0};
};

}  // namespace gatehouse::mirror
