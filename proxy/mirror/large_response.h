// LargeResponse: one watcher's events of a revision that is too large to encode at once. It is
// encoded part by part (rpc/parts.h) from the entries of the step, which it keeps alive.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/event_slicer.h"
#include "etcd/response_header.h"
#include "etcd/watch_index.h"
#include "proxy/mirror/store.h"

namespace gatehouse::mirror {

class LargeResponse {
 public:
  struct Options {
    etcd::ResponseHeader header;
    int64_t watch_id = 0;
    std::shared_ptr<const etcd::WatchedRange> range;
    etcd::WatchShape shape;
    size_t fragment_bytes = SIZE_MAX;  // a message is smaller than this, or has one event
  };
  struct Part {
    std::string bytes;
    size_t remaining;  // of its message
  };

  LargeResponse(std::shared_ptr<const Step> step, Options options);

  // The number and encoded size of all the watcher's events.
  size_t events() const { return events_; }
  size_t bytes() const { return bytes_; }

  bool done() const { return unsent_bytes_ == 0; }
  // Requires !done().
  Part next_part();

 private:
  // Nothing if the watcher does not want it.
  std::optional<etcd::EventView> event_of(const Change& change) const;
  size_t encoded_size(const Change& change);
  void begin_message(std::string& out);

  const std::shared_ptr<const Step> step_;
  const Options options_;
  size_t events_ = 0;
  size_t bytes_ = 0;
  size_t unsent_bytes_ = 0;
  size_t remaining_ = 0;  // of the current message
  size_t index_ = 0;      // of the current change
  etcd::EventSlicer slicer_;
};

}  // namespace gatehouse::mirror
