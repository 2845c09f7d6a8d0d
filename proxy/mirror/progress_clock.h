// ProgressClock: gives a configured mirror the rhythm of the members' periodic progress notifications.
//
// A member notifies only a watcher that has had no event for a whole interval, so the feed's watch
// cannot say when a quiet part of its range is due. While such watchers exist, the clock keeps a
// second watch that filters all events, and calls Mirror::tick() for each of its notifications.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "common/rpc/client.h"
#include "etcd/watch_messages.h"
#include "proxy/mirror/feed_streams.h"
#include "proxy/mirror/mirror.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class ProgressClock final : private rpc::ClientHandler {
 public:
  // Both outlive it.
  ProgressClock(Mirror& mirror, FeedStreams& streams) : mirror_(mirror), streams_(streams) {}

  // Starts or stops it as needed.
  void update() {
    if (mirror_.partial_watchers() == 0) return stop();
    if (running() || !mirror_.condition().watched()) return;
    watch_ = streams_.watch(mirror_.own_caller(),
                            {.range = {mirror_.range().key, {}},
                             .max_connection = upstream::kAnyConnection,
                             .sharing = FeedStreams::Sharing::kOthers,
                             .no_events = true},
                            *this);
  }
  void stop() { watch_.reset(); }
  bool running() const { return watch_ != nullptr; }

 private:
  void on_message(std::string_view response) override { on_part(response, 0); }
  void on_part(std::string_view response, size_t /*remaining*/) override {
    const etcd::WatchResponseHead head = etcd::parse_watch_response(response);
    if (head.canceled) return stop();
    if (!head.created && !head.events) {
      mirror_.tick();
      mirror_.notify();
    }
    watch_->want_message();
  }
  void on_finish(const rpc::CallResult& /*result*/) override { stop(); }

  Mirror& mirror_;
  FeedStreams& streams_;
  std::unique_ptr<FeedWatch> watch_;
};

}  // namespace gatehouse::mirror
