// WatchScanner: finds what the proxy needs to know of a WatchResponse that passes in parts.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "etcd/transcode/wire_walker.h"

namespace gatehouse::services {

class WatchScanner final : private transcode::WireWalker::Visitor {
 public:
  // `size` is the length of the message.
  explicit WatchScanner(size_t size);

  // False if the message is malformed, or if the events do not begin in its first part.
  bool feed(std::string_view part) { return walker_.feed(part) && in_events_; }

  // The length of the fields before the events, which members write last.
  size_t head_bytes() const { return head_bytes_; }
  // Of the last event so far.
  int64_t revision() const { return revision_; }

 private:
  using Walker = transcode::WireWalker;

  void on_number(Walker::Field field, std::string_view encoded, uint64_t value) override;
  Walker::Content on_length(Walker::Field field, std::string_view encoded, size_t length) override;
  void on_bytes(std::string_view, bool) override {}

  Walker::Field events_field_;
  Walker::Field pair_field_;
  Walker::Field revision_field_;
  Walker walker_;
  bool in_events_ = false;
  size_t head_bytes_ = 0;
  int64_t revision_ = 0;
};

}  // namespace gatehouse::services
