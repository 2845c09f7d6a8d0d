// EventApplier: applies the events of one watch response to a store as they arrive. The feed
// publishes them once the response is complete.
//
// Thread: the feed's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "etcd/client/watch_reader.h"
#include "proxy/mirror/store.h"

namespace gatehouse::mirror {

struct FeedResponse : client::WatchSummary {
  size_t applied = 0;        // events that the store did not have yet
  int64_t last_applied = 0;  // the revision of the last of those; 0: none
};

class EventApplier {
 public:
  using OnEvent = std::function<void(std::string_view key, int64_t revision)>;

  // `store` outlives it and has nothing unpublished. `size` is the length of the message.
  // `on_event` is called for each event that the store did not have yet.
  EventApplier(Store& store, size_t size, OnEvent on_event = nullptr)
      : store_(store),
        on_event_(std::move(on_event)),
        reader_(size, [this](const etcd::EventView& event) { return apply(event); }) {}

  // False if the message is malformed.
  bool feed(std::string_view part) { return reader_.feed(part); }
  bool has_events() const { return reader_.summary().events > 0; }
  FeedResponse response() const { return {reader_.summary(), applied_, last_applied_}; }

 private:
  bool apply(const etcd::EventView& event);

  Store& store_;
  const OnEvent on_event_;
  client::WatchReader reader_;
  size_t applied_ = 0;
  int64_t last_applied_ = 0;
};

}  // namespace gatehouse::mirror
