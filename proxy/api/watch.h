// The Watch service. One watch of a mirror feeds all watchers of ranges within it. The other
// watchers of a client's stream are forwarded, over one upstream stream.
//
// A new watcher joins a configured mirror that has its range and its start revision. First a probe
// finds the cluster's revision, so that "from now on" is not before anything the client has seen.
// With a token, the permission check (authorizer.h) is that probe. See provisional_watch.h for
// outages, and watch_sequencer.h for order, progress and revoked permissions.
//
// Watchers of automatic mirrors are forwarded, and move to them as the member accepts them. So are
// those of a client that sends its next request without waiting, which must not pay a probe for each.
//
// A watcher moves to a member, at its current revision, when it falls out of the mirror's window or
// the mirror is dropped. A forwarded watcher moves to a mirror that can serve it at its next event
// or refresh. The client notices neither.
//
// With "hasleader: true", a stream ends with "etcdserver: no leader" as soon as members have ended
// and refused the watch of one of its mirrors for that reason. A LeaderWatch stands in for the
// watch of a borrowed mirror, which outlasts a lost quorum, and for one that has been interrupted.
// The stream also ends when a mirror has had neither a watch nor a sign of a quorum for three
// seconds, except early in an outage. A Go client gets such a stream back during an outage, so that
// it can try another proxy, unless it has watchers. Only the stream knows what those have seen, and
// so whether the outage ends in a restore that has lost it.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <unordered_map>
#include <vector>

#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/grant_checks.h"
#include "proxy/api/leader_watch.h"
#include "proxy/api/passthrough.h"
#include "proxy/mirror/reader.h"
#include "proxy/mirror/watch_group.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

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
  // Without those that it is ending.
  size_t streams() const;
  // Ends up to `count` streams within kStopMs, after sending each watcher its resume point.
  void stop_some(size_t count);
  // The same for all streams, including those that begin later.
  void stop();
  // An item for each watcher.
  void tell(debug::Part& part) const;

 private:
  friend class WatchCall;

  void on_mirrors_changed() override;
  void end_streams();
  // Another proxy takes an unbroken stream for an unbroken history (mirror/history_check.h).
  void end_streams_of_proxies();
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
    uint64_t leaderless_refusals;  // likewise
    uint64_t quorum_ms = 0;  // when the cluster was last seen serving an unverified mirror
    uint64_t access_version = 0;  // seen, of its mirror
  };
  std::vector<Group> groups_;
  std::unordered_map<const mirror::Mirror*, mirror::WatchGroup*> group_by_mirror_;
  const mirror::MirrorList* list_ = nullptr;  // contains the mirrors of all groups; only compared
  bool stopping_ = false;
  std::list<WatchCall*> calls_;
  env::Timer progress_timer_;
  env::Timer leader_timer_;
  LeaderWatch leader_watch_{upstream_};
  GrantChecks grant_checks_{upstream_};
  env::Timer stop_timer_{reader_.executor(), [this] { end_streams(); }};
  env::Timer refresh_timer_{reader_.executor(), [this] { refresh_positions(); }};
};

}  // namespace gatehouse::proxy::api
