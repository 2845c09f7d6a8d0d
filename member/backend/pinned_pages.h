// PinnedPages: what a Reader or Copy costs the writers by keeping replaced pages from reuse.
// Create it together with the reader. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "member/backend/backend.h"

namespace gatehouse::backend {

class PinnedPages {
 public:
  explicit PinnedPages(const Backend& backend)
      : backend_(&backend), least_in_use_(backend.size_in_use_bytes()) {}

  uint64_t grown_bytes() {
    const uint64_t in_use = backend_->size_in_use_bytes();
    // It falls when an older reader ends or the database is replaced.
    least_in_use_ = std::min(least_in_use_, in_use);
    return in_use - least_in_use_;
  }

  // The part of the growth that is not live data.
  uint64_t bytes() {
    const uint64_t in_use = backend_->size_in_use_bytes();
    return std::min(grown_bytes(), in_use - std::min(in_use, backend_->size_live_bytes()));
  }

  // Half of the room stays with the writers. A database that is already full must still be
  // readable, above all for a snapshot, so a small amount is always allowed. During an alarm any
  // amount is: writes that add data are refused already.
  bool threatens(uint64_t quota) {
    const uint64_t pinned = bytes();
    return least_in_use_ < quota && pinned > quota / 64 &&
           backend_->size_in_use_bytes() + pinned > quota && !has_alarm();
  }

 private:
  bool has_alarm() const {
    bool found = false;
    backend_->read()->scan(Bucket::kAlarm, {}, {}, [&found](std::string_view, std::string_view) {
      found = true;
      return false;
    });
    return found;
  }

  const Backend* backend_;
  uint64_t least_in_use_;
};

}  // namespace gatehouse::backend
