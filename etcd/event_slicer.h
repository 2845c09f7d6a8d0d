// EventSlicer: encodes the events of a large WatchResponse into parts (common/rpc/parts.h), which
// may end within an event. Between two parts it keeps only an offset.
//
// Pure; one thread at a time.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "etcd/watch_frames.h"

namespace gatehouse::etcd {

class EventSlicer {
 public:
  // What marking a response as a fragment adds to its size.
  static constexpr size_t kFragmentFieldBytes = 2;

  size_t encoded_size(const EventView& event) {
    size_t size = 0;
    for (const std::string_view slice : slices_of(event)) size += slice.size();
    return size;
  }

  // Appends to `part` until the event is complete or the part has `max_bytes`. Returns false in the
  // second case; the next call must then be for the same event.
  bool append(const EventView& event, std::string& part, size_t max_bytes) {
    size_t skip = offset_;
    for (std::string_view slice : slices_of(event)) {
      const size_t skipped = std::min(skip, slice.size());
      skip -= skipped;
      slice.remove_prefix(skipped);
      const std::string_view taken = slice.substr(0, max_bytes - part.size());
      part += taken;
      offset_ += taken.size();
      if (taken.size() < slice.size()) return false;
    }
    offset_ = 0;
    return true;
  }

 private:
  std::array<std::string_view, 4> slices_of(const EventView& event) {
    tags_.clear();
    append_pair_prefix(tags_, event);
    const size_t split = tags_.size();
    append_previous_prefix(tags_, event);
    const std::string_view tags = tags_;
    return {tags.substr(0, split), event.pair, tags.substr(split), event.previous};
  }

  std::string tags_;
  size_t offset_ = 0;  // in the event that was cut
};

}  // namespace gatehouse::etcd
