// Watch out of the mirrors: one watch of a mirror at a member feeds all watchers of ranges within
// it.
//
// Each watcher of a client's stream is either of a mirror - its range is in one, and its start in
// the mirror's window - or of a member, over one upstream stream for all such watchers of the
// client's stream. Ids are given out here, as a member gives them, and any that a client chooses is
// taken; towards the member a watcher has an id of its own. What may be refused (an empty range, a
// negative start) and what the window does not reach is a member's. Requests are answered one after
// the other, with no header older than what the client's connection has seen. Who comes with a
// token is authorised (authorizer.h) for each watcher that he makes, and not again, as at a member.
// An anonymous watcher needs an anonymous probe to succeed; see provisional_watch.h for outages.
//
// "From now on" is not before what the client can know of: a watcher with start_revision 0 is made
// after a probe for the cluster's revision. See watch_sequencer.h for progress notifications.
//
// A watcher moves to a member, at its current revision, when it falls out of the mirror's window or
// the mirror is dropped. A forwarded watcher moves to a mirror that can serve it at its next event
// or refresh. The client notices neither.
//
// With "hasleader: true" a stream with watchers of mirrors ends with Unavailable
// "etcdserver: no leader" after three seconds without any upstream watch.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <unordered_map>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "proxy/mirror/reader.h"
#include "proxy/mirror/watch_group.h"
#include "proxy/services/authorizer.h"
#include "proxy/services/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::services {

class WatchCall;

// One per loop. Thread: the loop's.
class WatchService final : private mirror::Reader::Listener {
 public:
  static constexpr uint64_t kProgressMs = 600'000;  // etcd's interval; members' own ticks come first
  static constexpr uint64_t kLeaderLookMs = 500;
  static constexpr uint64_t kLeaderlessMs = 3000;
  // Resume points of forwarded watchers are refreshed this often, in turns of this many streams.
  static constexpr uint64_t kRefreshMs = 1000;
  static constexpr size_t kRefreshedStreams = 250;
  static constexpr uint64_t kStopMs = 400;

  // All outlive it.
  WatchService(mirror::Reader& reader, Authorizer& authorizer, upstream::Upstream& upstream,
               UpstreamLimits limits);
  ~WatchService();  // after all its calls

  void add_to(rpc::Server& server);
  // Ends all streams within kStopMs, after sending each watcher its resume point.
  void stop();
  // An item for each watcher.
  void tell(debug::Part& part) const;

 private:
  friend class WatchCall;

  void on_mirrors_changed() override;
  void end_streams();
  void look_for_leader();
  void refresh_positions();
  // Made when it is asked for first.
  mirror::WatchGroup& group_of(mirror::Mirror& mirror);

  mirror::Reader& reader_;
  Authorizer& authorizer_;
  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  struct Group {
    std::unique_ptr<mirror::WatchGroup> group;
    uint64_t ticks;  // seen, of its mirror
  };
  std::vector<Group> groups_;
  std::unordered_map<const mirror::Mirror*, mirror::WatchGroup*> group_by_mirror_;
  const mirror::MirrorList* list_ = nullptr;  // contains the mirrors of all groups; only compared
  bool stopping_ = false;
  std::list<WatchCall*> calls_;
  env::Timer progress_timer_;
  env::Timer leader_timer_;
  env::Timer stop_timer_{reader_.executor(), [this] { end_streams(); }};
  env::Timer refresh_timer_{reader_.executor(), [this] { refresh_positions(); }};
};

}  // namespace gatehouse::services
