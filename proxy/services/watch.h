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
// after a probe for the cluster's revision. A progress request is answered when the mirrors have
// what such a probe finds and all watchers of the stream had it, and the member has answered for
// its own.
//
// A watcher goes on at a member, from the revision that it has got to, when its place falls out of
// the window because its client does not read, and when its mirror goes. One that is a member's
// goes on from a mirror when there is one by then, with the next event. The client sees one watcher
// all the time. With "hasleader: true" a stream with watchers of mirrors ends with Unavailable
// "etcdserver: no leader" after three seconds without any upstream watch.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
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

  // All outlive it.
  WatchService(mirror::Reader& reader, Authorizer& authorizer, upstream::Upstream& upstream,
               UpstreamLimits limits);
  ~WatchService();  // after all its calls

  void add_to(rpc::Server& server);
  // An item for each watcher.
  void tell(debug::Part& part) const;

 private:
  friend class WatchCall;

  void on_mirrors_changed() override;
  void tick(const mirror::WatchGroup* only);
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
  std::list<WatchCall*> calls_;
  env::Timer progress_timer_;
  env::Timer leader_timer_;
  env::Timer refresh_timer_{reader_.executor(), [this] { refresh_positions(); }};
};

}  // namespace gatehouse::services
