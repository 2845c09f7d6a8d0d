// LargeRevision: sends one watcher its events of one revision, straight from the store.
//
// gRPC announces a message's length first, so the rows of each response are read twice: to measure
// it, then to send it. There is one response, or one per fragment. Between two steps only a
// position is kept, which may lie within an event.
//
// Thread: the group's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "etcd/event_slicer.h"
#include "etcd/response_header.h"
#include "member/mvcc/store.h"
#include "member/watch/group.h"
#include "member/watch/sink.h"
#include "member/watch/watcher.h"

namespace gatehouse::watch {

class LargeRevision {
 public:
  // The events are among the changes `first_sub` to `last_sub` of the header's revision, which
  // `view` has. It may outlive the watcher.
  LargeRevision(const WatchGroupOptions& options, const Watcher& watcher,
                const etcd::ResponseHeader& header, int64_t first_sub, int64_t last_sub,
                std::shared_ptr<const mvcc::View> view);

  bool done() const { return remaining_ == 0 && measured_sub_ > last_sub_; }
  // Does about a millisecond of work, and sends at most one part. An error is final.
  Status step(WatchSink& sink);
  // The last step stopped at a page that is not in memory.
  bool missed() const { return missed_; }
  // Loads the pages for the next step. The result runs on any thread, and may outlive this object.
  std::function<void()> loader() const;
  // Moves to a newer view. False if that could change the events, because of a compaction.
  bool refresh(const std::shared_ptr<const mvcc::View>& view);

 private:
  // Visits a bounded number of events from `sub` on, and advances it past each that is accepted.
  template <typename Visit>
  Status scan(int64_t& sub, const Visit& visit, bool may_wait = false);
  Status measure();
  Status send_part(WatchSink& sink);

  const std::shared_ptr<const etcd::WatchedRange> range_;
  const etcd::WatchShape shape_;
  const size_t fragment_bytes_;
  const WatchMetrics* const metrics_;
  const int64_t revision_;
  const int64_t last_sub_;
  std::shared_ptr<const mvcc::View> view_;
  std::string head_;  // header and watch ID

  int64_t measured_sub_;       // the first change that is not measured
  size_t measured_bytes_ = 0;  // of the events of a response that has not begun
  int64_t sent_sub_;           // the first change that is not sent completely
  bool missed_ = false;
  etcd::EventSlicer slicer_;
  size_t remaining_ = 0;       // event bytes of the response; 0 while it is being measured
};

}  // namespace gatehouse::watch
