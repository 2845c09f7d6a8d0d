// Feeds: brings events to who waits for them. Waiters share watches of v3: who wants old events
// gets one of its own, which is given up as soon as it has caught up with another. Only waiters with
// the same credentials share one, because a member cancels a watch when its user loses access.
//
// Thread: the store's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/rpc/client.h"
#include "etcd/v2keys/event.h"

namespace gatehouse::v2keys {

class Feed;

class Waiter {
 public:
  // A recursive waiter also gets the events below the path, except hidden ones. The waiter must
  // leave if the lines of one revision exceed `max_bytes`, because later ones may be missing.
  Waiter(std::string path, bool recursive, size_t max_bytes)
      : path_(std::move(path)), recursive_(recursive), max_bytes_(max_bytes) {}

  // One line of JSON. It may leave within the call.
  virtual void on_event(std::string_view line) = 0;
  // The last call: the connection to the store broke, or the store refuses. `compacted`, unless 0:
  // the history begins after this revision, and the waiter wanted older events.
  virtual void on_feed_end(int64_t compacted) = 0;

 protected:
  virtual ~Waiter() = default;

 private:
  friend class Feed;
  friend class Feeds;
  const std::string path_;
  const bool recursive_;
  const size_t max_bytes_;
  int64_t from_ = 0;
  Feed* feed_ = nullptr;
};

class Feeds {
 public:
  // What is referred to outlives it.
  Feeds(rpc::CallTarget& store, const Layout& layout);
  // Nobody waits any more.
  ~Feeds();

  // Brings events from revision `from` on, 0 being the next, to the waiter until it leaves. The
  // store is known to be at `now`, or further: returns the last revision of which events can have
  // been missed. `options` are those of the watch, should it need one.
  int64_t join(Waiter& waiter, int64_t from, int64_t now, const rpc::CallOptions& options);
  // Without effect on one that has left, or whose feed has ended.
  void leave(Waiter& waiter);

 private:
  friend class Feed;
  // After each revision that a feed has read. It may be gone after.
  void settle(Feed& feed);
  std::unique_ptr<Feed> remove(const Feed& feed);

  rpc::CallTarget& store_;
  const Layout& layout_;
  std::map<std::string, std::vector<std::unique_ptr<Feed>>> by_caller_;
};

}  // namespace gatehouse::v2keys
