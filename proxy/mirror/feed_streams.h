// FeedStreams: the watch streams that feed mirrors. Watches with the same caller can share a
// stream, so that one progress request advances all their mirrors.
//
// To its handler, a watch looks like a stream with one watcher: it gets its own responses, the
// stream's progress notifications once they cover it, and the end of the stream.
//
// Thread: the upstream's loop. Destroy after the watches, before the upstream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "common/rpc/client.h"
#include "etcd/key_range.h"
#include "proxy/mirror/caller.h"

namespace gatehouse::mirror {

class FeedStream;

// Destroying it cancels the watch, also within a callback of its handler.
class FeedWatch {
 public:
  FeedWatch(std::shared_ptr<FeedStream> stream, int64_t id);
  ~FeedWatch();
  FeedWatch(const FeedWatch&) = delete;
  FeedWatch& operator=(const FeedWatch&) = delete;

  // Required after each message or part. The whole stream waits for it.
  void want_message();
  // The requests of one turn are sent as one. A member ignores it while a watcher is behind.
  void request_progress();
  // Once the watch has been created: whether the server is etcd's gRPC proxy.
  bool relayed() const;
  // Likewise: whether it is that or a Gatehouse proxy.
  bool through_proxy() const;
  // Whether the stream's server is known to answer those requests.
  bool answers_progress() const;

 private:
  const std::shared_ptr<FeedStream> stream_;
  const int64_t id_;
};

class FeedStreams {
 public:
  // Watches share a stream only within one of these, because a backlog of events delays them all.
  enum class Sharing : uint8_t { kNone, kWatchedPrefixes, kOthers };

  struct Request {
    etcd::KeyRange range;
    int64_t after = 0;            // the watch also repeats the events of this revision
    uint64_t max_connection = 0;  // see upstream::CallKind
    // Unless this is 0, the watch ends with FailedPrecondition if its member reports another one.
    uint64_t history_id = 0;
    Sharing sharing = Sharing::kNone;
    bool no_events = false;  // only for its periodic progress notifications
    // Called when more than kSmallBytes have arrived since a progress request, and with its answer.
    std::function<void(bool backlog)> on_backlog;
    // Called with the oldest valid access version (etcd/access_grant.h) before the watch's first
    // response, and again before the events that follow a change. etcd's is always 0.
    std::function<void(uint64_t version)> on_access_version;
  };

  explicit FeedStreams(upstream::Upstream& upstream) : upstream_(upstream) {}

  // `handler` outlives the watch. It receives every message through on_part().
  std::unique_ptr<FeedWatch> watch(const Caller& caller, const Request& request,
                                   rpc::ClientHandler& handler);

 private:
  std::shared_ptr<FeedStream> stream_for(const Caller& caller, const Request& request);

  upstream::Upstream& upstream_;
  std::vector<std::weak_ptr<FeedStream>> shared_;
};

}  // namespace gatehouse::mirror
