// WatchPass: some events in the order of revisions, matched with the watchers of an index, and
// sent. Both the live way and catching up deliver by it.
//
// An event is encoded once for each (range, shape) that wants it. A watcher whose client takes
// nothing now is left out of the index with its place noted, and handed to its stream.
// A pass holds a bounded number of bytes: of a larger revision it only notes where each range's
// events are, and the watchers get a LargeRevision. So do those that need a previous value from the
// disk, for which only their own stream then waits.
//
// Thread: the group's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "etcd/watch_frames.h"
#include "etcd/watch_index.h"
#include "member/mvcc/store.h"
#include "member/watch/event.h"
#include "member/watch/watcher.h"

namespace gatehouse::watch {

struct WatchGroupOptions;

class WatchPass {
 public:
  explicit WatchPass(const WatchGroupOptions& options);

  // The record must live until deliver(). Of a put, created is its create_revision.
  void add(etcd::WatchIndex& index, const mvcc::Change& change);
  // The row may go after the call.
  void add(etcd::WatchIndex& index, const mvcc::View::Row& row);

  size_t bytes() const { return bytes_; }                // of records that someone wants
  uint64_t sent_events() const { return sent_events_; }  // by this pass, ever, per watcher

  // Sends what was added to the watchers of that index and forgets it. `source` is called only if a
  // view is needed. A response has the revision of its last event in its header, because some
  // clients resume after the header. As in etcd, the response that ends a backlog has the store's:
  // pass that as `final_revision` if this pass reaches it, and 0 otherwise.
  using ViewSource = UniqueFunction<std::shared_ptr<const mvcc::View>()>;
  // Returns the number of watchers that it has parked.
  size_t deliver(etcd::WatchIndex& index, int64_t final_revision, ViewSource source);
  // Forgets what was added.
  void discard();

 private:
  // Notes the event with all ranges that have the key; false when there is none.
  bool match(etcd::WatchIndex& index, std::string_view key);
  void add_placeholders(etcd::WatchIndex& index, std::string_view key, mvcc::Revision change);
  // The whole revisions of one response, as positions in Interest::events.
  struct Slice {
    size_t begin = 0;
    size_t end = 0;
    size_t bytes = 0;  // at most; 0: the shape drops all its events
    int64_t first_revision = 0;
    int64_t last_revision = 0;
    bool damaged = false;  // a previous value
    bool large = false;    // a single revision, which is streamed
  };
  Slice revision_from(const etcd::Interest& interest, const etcd::WatchShape& shape, size_t begin);
  Slice slice_from(const etcd::Interest& interest, const etcd::WatchShape& shape, size_t begin);
  void encode(const etcd::Interest& interest, const etcd::WatchShape& shape, const Slice& slice);
  // Returns false once no watcher wants more of this pass.
  bool send_slice(const etcd::Interest& interest, const etcd::Interest::Shaped& shaped,
                  const Slice& slice, const etcd::ResponseHeader& header);
  // Marks the slice as damaged, or as large if the value is not in memory.
  void look_up_previous(WatchEvent& event, Slice& slice);
  void send(Watcher& watcher);
  void send_large(Watcher& watcher, const Slice& slice, etcd::ResponseHeader header);
  const std::shared_ptr<const mvcc::View>& view();

  const WatchGroupOptions& options_;
  std::vector<WatchEvent> events_;
  std::deque<std::string> records_;  // of rows
  std::vector<etcd::Interest*> touched_;
  size_t bytes_ = 0;

  // While deliver() runs.
  etcd::EventFrames frames_;
  std::vector<Watcher*> stalled_;
  std::vector<Watcher*> damaged_;
  std::vector<mvcc::Item> items_;
  ViewSource view_source_;
  std::shared_ptr<const mvcc::View> view_;
  uint64_t sent_events_ = 0;
};

}  // namespace gatehouse::watch
