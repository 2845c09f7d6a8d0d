// The messages of a feed's watch. Events are applied to the store as they arrive, so a revision of
// any size is never held; the feed publishes them once their response is complete.
//
// Thread: the feed's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "etcd/response_header.h"
#include "etcd/transcode/wire_walker.h"
#include "proxy/mirror/store.h"

namespace gatehouse::mirror {

// The WatchRequest that creates the watch. It does not ask for fragments: etcd takes time quadratic
// in the number of events to cut one, which is minutes for small events.
std::string feed_watch_request(const KeyRange& range, int64_t from, int64_t watch_id);

// A WatchResponse, without its events.
struct FeedResponse {
  etcd::ResponseHeader header;
  int64_t watch_id = 0;
  bool created = false;
  bool canceled = false;
  int64_t compact_revision = 0;
  std::string reason;
  size_t events = 0;
  size_t applied = 0;         // those that the store did not have yet
  int64_t last_revision = 0;  // of the events that were applied; 0: none
};

// Decodes one response.
class EventApplier final : private transcode::WireWalker::Visitor {
 public:
  // `store` outlives it and has nothing unpublished. `size` is the length of the message.
  EventApplier(Store& store, size_t size);

  // False if the message is malformed.
  bool feed(std::string_view part) { return walker_.feed(part) && valid_; }
  const FeedResponse& response() const { return response_; }

 private:
  using Walker = transcode::WireWalker;

  void on_number(Walker::Field field, std::string_view encoded, uint64_t value) override;
  Walker::Content on_length(Walker::Field field, std::string_view encoded, size_t length) override;
  void on_bytes(std::string_view bytes, bool last) override;
  bool apply(std::string_view event);

  Store& store_;
  Walker walker_;
  int field_ = 0;  // whose bytes come next
  bool valid_ = true;
  FeedResponse response_;
};

}  // namespace gatehouse::mirror
