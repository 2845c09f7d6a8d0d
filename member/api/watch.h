// etcdserverpb.Watch: the streaming service over a loop's WatchGroup.
//
// A stream ends by: the client going; Unavailable "etcdserver: no leader" when its metadata has
// "hasleader: true" and there is no leader at the start, or none for three election timeouts;
// Unavailable "etcdserver: server stopped" on shut_down(); a message that is no WatchRequest
// (Internal). Half-close does not end it. What is wrong with one creation ends no stream: the
// client gets a frame (member/watch/stream.h).
//
// Unlike etcd, a member checks all watchers again after each change of users, roles or `auth
// enable`, before any later event. The stream ends with Unavailable if it began without a user, or
// if its user may no longer read the range of one of its watchers. The client then logs in and
// resumes what it may still read. The token is not checked again, so its expiry ends nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/debug/part.h"
#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "etcd/access_grant.h"
#include "member/watch/group.h"

namespace gatehouse::api {

class WatchCall;

// What the service needs of the member, on the loop's thread.
struct WatchContext {
  // Whether the caller may read the range, asked once for each creation. Its code and message go
  // into the cancel reason in the long form ("rpc error: code = … desc = …"). Key and range_end are
  // as in a RangeRequest (range_end "\0": all from key on). Null: everybody may.
  std::function<Status(const rpc::ServerCall& call, std::string_view key,
                       std::string_view range_end)>
      may_watch;
  // See etcd/access_grant.h.
  std::function<uint64_t()> access_version = [] { return etcd::access_version(1, false); };
  std::function<uint64_t()> oldest_valid_version = [] { return uint64_t{0}; };
  // The caller's name; empty if it has no valid credentials, or authentication is disabled.
  std::function<std::string(const rpc::ServerCall& call)> user_of = [](const rpc::ServerCall&) {
    return std::string();
  };
  // Whether the user of an earlier grant may read the range now.
  std::function<bool(const etcd::AccessGrant& grant, std::string_view key,
                     std::string_view range_end)>
      may_continue;
  std::function<bool()> has_leader;  // null: always
  uint64_t election_timeout_ms = 1000;
  // An error ends all streams within a second. Null: never.
  std::function<Status()> refusal;
  // If so, a watcher whose events are damaged is canceled. Otherwise its stream ends with
  // Unavailable, and the client resumes at another member.
  std::function<bool()> only_voter = [] { return true; };
};

// One per event loop. Thread: the loop's.
class WatchService {
 public:
  static constexpr int kLeaderlessTimeouts = 3;

  // The group outlives the service.
  WatchService(watch::WatchGroup& group, WatchContext context);
  ~WatchService();  // after all its calls
  WatchService(const WatchService&) = delete;
  WatchService& operator=(const WatchService&) = delete;

  // Sends watchers their progress and ends all streams. Later streams end at once. The group has no
  // watcher afterwards.
  void shut_down();

  size_t streams() const { return streams_.size(); }
  // An item for each watcher, and one for each stream that has none.
  void tell(debug::Part& part) const;

 private:
  friend class WatchCall;

  void watch_leader();
  void look_at_leader();
  void poll();
  void review_access();

  watch::WatchGroup& group_;
  const WatchContext context_;
  std::list<WatchCall*> streams_;
  bool stopped_ = false;
  uint64_t access_version_ = 0;  // at which all watchers were last checked

  // While a stream asked for a leader.
  env::Timer leader_timer_;
  int leaderless_ = 0;  // looks in a row that found no leader
  env::Timer poll_timer_{group_.executor(), [this] { poll(); }};  // while it has streams
};

// The server is one that serves calls of the service's loop only.
void add_watch(rpc::Server& server, WatchService& service);

}  // namespace gatehouse::api
