// Outbox: the large revisions that a stream is sending, and the responses that wait behind them.
//
// Clients expect nothing between the fragments of a revision, so everything leaves in the order in
// which it was queued. To its watcher a queued revision counts as sent: a later event, progress
// notification or cancellation cannot overtake it, and if it fails, the whole stream ends.
//
// Queued revisions move to the newest view regularly, so a slow client pins no old data. Once one
// is compacted it keeps its view, within WatchGroupOptions::limit_pin.
//
// Thread: the group's.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/client_memory.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "member/watch/group.h"
#include "member/watch/large_revision.h"
#include "member/watch/sink.h"

namespace gatehouse::watch {

class Outbox {
 public:
  // `on_empty` is called from a timer, whenever the last entry has left.
  Outbox(WatchGroup& group, WatchSink& sink, std::function<void()> on_empty);

  bool empty() const { return entries_.empty(); }
  bool has_room(size_t bytes) const { return memory_.bytes() + bytes <= WatchGroup::kPassBytes; }

  void push(std::unique_ptr<LargeRevision> revision);
  // Only while it is not empty.
  void push(std::string_view response);
  // The sink can send again.
  void resume();

 private:
  struct Entry {
    std::unique_ptr<LargeRevision> revision;
    std::string response;  // if there is no revision

    size_t bytes() const {
      return sizeof(Entry) + (revision != nullptr ? sizeof(LargeRevision) : response.size());
    }
  };

  void add(Entry entry);
  void step();
  void load();
  void refresh_views();
  void fail(const Status& why);

  WatchGroup& group_;
  WatchSink& sink_;
  const std::function<void()> on_empty_;
  std::list<Entry> entries_;
  client_memory::Hold memory_;
  std::function<Status()> check_pin_;  // while a view cannot be refreshed
  env::Timer step_timer_;
  env::Timer refresh_timer_;
  size_t loads_ = 0;  // in flight
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::watch
