// The messages of Watch, as far as the proxy looks into them. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "etcd/watch_index.h"
#include "etcd/watch_messages.h"

namespace gatehouse::proxy::api {

using etcd::encode_cancel;
using etcd::encode_progress;
using etcd::parse_watch_response;
using etcd::WatchResponseHead;

inline constexpr std::string_view kAnotherCluster =
    "gatehouse: the history of the cluster has changed, for example by a restore; read the keys "
    "again";

// etcdserverpb.WatchCreateRequest. An empty key is the least one, as members take it.
struct WatchCreate {
  std::string key;
  std::string range_end;
  int64_t start = 0;
  int64_t watch_id = 0;
  etcd::WatchShape shape;
  bool progress_notify = false;
  bool fragment = false;
  std::string bytes;  // as sent

  bool filtered() const { return shape.no_put || shape.no_delete; }
};

struct WatchRequest {
  enum class Kind : uint8_t { kUnknown, kCreate, kCancel, kProgress };
  Kind kind = Kind::kUnknown;
  WatchCreate create;
  int64_t cancel_id = 0;
};

// Nothing when the bytes are no message.
std::optional<WatchRequest> parse_watch_request(std::string_view bytes);

// A WatchRequest. The creation is as it came, with another id and start, and with progress_notify,
// which says how far a watcher without events has got.
std::string encode_create(const WatchCreate& create, int64_t watch_id, int64_t start);

// The same WatchResponse for another watcher.
std::string with_watch_id(std::string_view response, int64_t watch_id);
// The refusal of a creation as the end of a watcher that the client has already.
std::string as_end_of(std::string_view response, int64_t watch_id);
// The end of a watcher whose history is gone, with the header of `response`. Clients take it for a
// compaction and list again.
std::string as_history_change(std::string_view response, int64_t watch_id);
// Calls `visit` for each event. Returns the revision after them; 0 if there are none, or others of
// their last revision follow.
int64_t visit_events(std::string_view response,
                     const std::function<void(std::string_view key, int64_t revision)>& visit);

}  // namespace gatehouse::proxy::api
