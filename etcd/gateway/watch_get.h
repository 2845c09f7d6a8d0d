// Watches over GET, for browsers' EventSource (Server-Sent Events) and for scripts that poll. etcd
// answers such a request with 501.
//
//   GET /v3/watch?key=/jobs/&prefix        keys as they are, percent-encoded; not in base64
//       &range_end= &start_revision= &prev_kv &progress_notify
//       &encoding=text                 events with text, too, as everywhere (gateway.h)
//
// With Accept: text/event-stream, each response is an event. Its `id` is the revision up to which
// everything has been sent, so a client that returns with Last-Event-ID neither misses nor repeats
// a change. Events of the types "error" and "canceled" end the stream.
//
// Otherwise the request is a long poll. It ends with the first response that has events, or with
// 204 after `timeout`. x-gatehouse-next-revision is the start_revision for the next poll.
//
// An idle watch requests progress at each heartbeat or at its timeout. Otherwise its resume point
// would stay behind while other keys change, until a compaction passed it.
#pragma once

#include <memory>

#include "common/http/exchange.h"
#include "etcd/gateway/exchange.h"

namespace gatehouse::gateway {

bool asks_to_watch(const http::RequestHead& head);

// `context` is that of the watch route. `cluster` takes unary calls, and outlives the handler.
// Answers an invalid query with 400.
std::unique_ptr<http::StreamHandler> start_watch_get(Context context, rpc::CallTarget& cluster);

}  // namespace gatehouse::gateway
