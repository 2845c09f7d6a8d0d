// What the HTTP server of a client port must know about etcd's API to refuse a request.
#pragma once

#include <memory>
#include <string_view>

#include "common/base/status.h"
#include "common/http/exchange.h"

namespace gatehouse::gateway {

// Whether a path, without its query, opens a stream of events over gRPC or REST.
bool is_watch_path(std::string_view path);

// Fails a gRPC or REST request with `why`, without reading it.
std::unique_ptr<http::StreamHandler> refuse_request(http::ServerStream& stream, const Status& why);

}  // namespace gatehouse::gateway
