// RecentRanges: recognizes a key or range that has been requested before, in a fixed amount of
// memory and without a lock. It keeps hashes, and a new one replaces the oldest of its bucket, so a
// repetition can go unnoticed after thousands of other ranges.
//
// Thread: any. A race can only lose an entry.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "etcd/key_range.h"

namespace gatehouse::mirror {

class RecentRanges {
 public:
  // Notes the range. Returns whether it was also noted within about the last `window_ms`.
  bool repeats(const etcd::KeyRange& range, uint64_t now_ms, uint64_t window_ms) {
    const std::hash<std::string_view> hash_of;
    const uint64_t hash = hash_of(range.key) + 31 * hash_of(range.end);
    const uint64_t now_s = (now_ms / 1000 + 1) & kSeconds;  // 0 is an empty slot's
    const std::span bucket(&slots_[hash % kBuckets * kWays], kWays);
    std::atomic<uint64_t>* oldest = bucket.data();
    uint64_t oldest_s = UINT64_MAX;
    bool found = false;
    for (std::atomic<uint64_t>& slot : bucket) {
      const uint64_t entry = slot.load(std::memory_order_relaxed);
      found = (entry & ~kSeconds) == (hash & ~kSeconds);
      if (found || (entry & kSeconds) < oldest_s) {
        oldest = &slot;
        oldest_s = entry & kSeconds;
      }
      if (found) break;
    }
    oldest->store((hash & ~kSeconds) | now_s, std::memory_order_relaxed);
    return found && now_s <= oldest_s + window_ms / 1000;
  }

 private:
  static constexpr size_t kBuckets = 1024;
  static constexpr size_t kWays = 8;
  static constexpr uint64_t kSeconds = 0xffff'ffff;  // the rest of a slot is from the hash

  std::vector<std::atomic<uint64_t>> slots_ = std::vector<std::atomic<uint64_t>>(kBuckets * kWays);
};

}  // namespace gatehouse::mirror
