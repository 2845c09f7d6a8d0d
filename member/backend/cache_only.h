// CacheOnly: keeps an event loop from waiting for the disk.
//
// The database is a mapped file, so reading a page that is not in the page cache stops the thread.
// Within this scope such a read fails instead: a lookup finds nothing, a scan returns false, and no
// damage is reported. The caller then has another thread repeat the read, outside of any scope.
//
// A scope belongs to its thread, and only the innermost one counts. Keep it around the read alone:
// code that does not expect a miss would take it for damage.
#pragma once

#include <optional>

#include "common/base/status.h"

namespace gatehouse::backend {

class CacheOnly {
 public:
  // If not `enabled`, reads wait for the disk, even within another scope.
  explicit CacheOnly(bool enabled = true);
  ~CacheOnly();
  CacheOnly(const CacheOnly&) = delete;
  CacheOnly& operator=(const CacheOnly&) = delete;

  // Whether a read has failed for lack of a page. Later reads in this scope may fail too.
  bool missed() const { return missed_; }

  // The same for this thread's innermost scope. False if there is none.
  static bool has_missed();
  // What a read returns after a miss. It is not meant for clients.
  static Status error() { return unavailable("not cached"); }

 private:
  friend class PageAccess;

  CacheOnly* const outer_;
  bool missed_ = false;
};

// Runs `read`. False if it needs the disk.
template <typename Read>
bool runs_from_cache(const Read& read) {
  CacheOnly scope;
  read();
  return !scope.missed();
}

// The result of `read`, or nothing if it needs the disk.
template <typename Read>
auto if_cached(const Read& read) -> std::optional<decltype(read())> {
  CacheOnly scope;
  std::optional<decltype(read())> result(read());
  if (scope.missed()) result.reset();
  return result;
}

}  // namespace gatehouse::backend
