// Which pages of the mapped file can be read without waiting for the disk.
//
// mincore(2) knows, but costs more than a lookup, so its positive answers are kept for a second.
// They are all dropped at the first sign of eviction: a missing page, or a major fault on a reading
// thread. A stale answer therefore delays one batch of lookups, and never changes a result.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "common/env/file_system.h"
#include "member/backend/cache_only.h"

namespace gatehouse::backend {

// The kernel's answers for one mapping. Any thread.
class Residency {
 public:
  explicit Residency(const env::Mapping& mapping);

 private:
  friend class PageAccess;

  const std::string_view mapping_;
  const int page_shift_;  // of the kernel's pages
  // For every 32 pages: the time of the answer in the upper half, and a bit per page in the lower.
  const std::unique_ptr<uint64_t, void (*)(void*)> groups_;
  std::atomic<uint32_t> evicted_ms_{0};  // earlier answers do not count
};

// Decides on the pages of one short read, under the calling thread's CacheOnly scope. All `bytes`
// lie within the mapping and are not empty.
class PageAccess {
 public:
  // Without a `residency`, every page counts as cached.
  PageAccess() = default;
  explicit PageAccess(Residency* residency);

  // Whether the bytes may be read. If not, the scope has missed. A thread that may wait is always
  // admitted. With `exact` it starts to load just these bytes, so that several reads overlap;
  // without, its page fault also loads their surroundings.
  bool admit(std::string_view bytes, bool exact) const;
  // Returns once admitted bytes are in memory.
  void await(std::string_view bytes) const;
  // Whether the pages that `earlier` admitted may still be read without asking again.
  bool continues(const PageAccess& earlier) const;

 private:
  bool cached(std::string_view bytes) const;
  uint32_t query(size_t group) const;

  Residency* residency_ = nullptr;
  CacheOnly* scope_ = nullptr;
  uint32_t now_ms_ = 0;
  uint32_t max_age_ms_ = 0;
};

// For tests and the simulator: replaces the kernel's answers in the whole process, until it is
// called with null. With `load`, the caller may wait and is about to read the bytes.
using SimulatedCache = bool (*)(std::string_view bytes, bool load);
void simulate_page_cache(SimulatedCache contains);

}  // namespace gatehouse::backend
