// Audit lines for what a Recorder cannot see: requests that are refused before they become calls,
// v2 requests as the client wrote them, and the administrative HTTP routes. Queries and bodies may
// hold values, and are never logged.
//
// Thread: the stream's.
#pragma once

#include <memory>

#include "common/web/stream_decorator.h"
#include "etcd/access/http_routes.h"
#include "etcd/access/token_cache.h"
#include "etcd/usage/recorder.h"

namespace gatehouse::usage {

// Starts the request with `start` and logs its result. `recorder` names the user and the route; it
// is null for a request without a route, and so is `tokens`.
// `row` is that of the request's path, or null.
std::unique_ptr<http::StreamHandler> start_audited(http::ServerStream& stream, AuditLog& log,
                                                   const etcd::HttpRoute* row, Recorder* recorder,
                                                   const etcd::TokenCache* tokens,
                                                   const web::StartHandler& start);

}  // namespace gatehouse::usage
