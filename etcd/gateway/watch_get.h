// Watching by GET, for what can do nothing else: EventSource in browsers (Server-Sent Events,
// https://html.spec.whatwg.org/multipage/server-sent-events.html) and scripts that poll. Etcd has
// no such thing; it answers GET with 501.
//
//   GET /v3/watch?key=/jobs/&prefix        keys as they are, percent-encoded; not in base64
//       &range_end= &start_revision= &prev_kv &progress_notify
//       &encoding=text                 events with text, too, as everywhere (gateway.h)
//
// With Accept: text/event-stream each line of the stream is an event. `id` is the revision up to
// which all is told, and a client that comes back with Last-Event-ID misses nothing and gets
// nothing twice. {"error":…} is of type "error", a cancelled watch of type "canceled"; either ends
// the stream.
//
// Without it the first line that has events ends the request (long poll), or `timeout=30s` does,
// with 204. x-gatehouse-next-revision is the start_revision for the next poll.
//
// An idle watch requests progress at each heartbeat or at its timeout. Otherwise its resume point
// would stay behind while other keys change, until a compaction passed it.
#pragma once

#include <functional>
#include <memory>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/web/answer.h"

namespace gatehouse::gateway {

// Whether the request is one of these; the gateway's other answers are for all else.
bool asks_to_watch(const http::RequestHead& head);

// `start` makes the POST that watches, as for a WebSocket. Answers 400 to what cannot be read.
std::unique_ptr<http::StreamHandler> start_watch_get(
    http::ServerStream& stream, env::Executor& executor, const web::Cors& cors,
    const std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>& start);

}  // namespace gatehouse::gateway
