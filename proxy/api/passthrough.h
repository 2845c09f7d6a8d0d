// Passthrough: an RPC handed on to a member and its answer handed back, message by message,
// undecoded: unknown fields, and RPCs of a later etcd's messages, survive.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "common/rpc/server.h"
#include "proxy/api/methods.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

// What is sent to and taken from members, --max-send-bytes and --max-recv-bytes.
struct UpstreamLimits {
  size_t max_send_bytes = size_t{10} << 20;
  size_t max_receive_bytes = 2147483647;
};

// Changes an answer on its way back, where an RPC needs that. Pure; called on any loop.
using Transform = std::function<std::string(std::string_view response)>;

// Sees a message from a member, or its first part, before the client does. On the server's loop.
using Observer = std::function<void(const rpc::ServerCall& call, std::string_view response)>;

// Adds one RPC. The upstream is that of the loop on which `server` serves and outlives it.
void add_passthrough(rpc::Server& server, upstream::Upstream& upstream, const Rpc& rpc,
                     UpstreamLimits limits, Transform transform = nullptr,
                     Observer observer = nullptr);

// The same as a factory, for an RPC that only some calls of are passed on.
rpc::Server::HandlerFactory passthrough_factory(upstream::Upstream& upstream, const Rpc& rpc,
                                                UpstreamLimits limits,
                                                Transform transform = nullptr,
                                                Observer observer = nullptr);

// A member's words for a call of which nobody knows whether it was carried out.
Status timed_out();
// Whether a write has failed only once its client's deadline had passed. The handler must then leave
// the answer to the server; see rpc::ServerHandler::too_late().
bool failed_at_deadline(rpc::ServerCall& client, const Status& status);

// The options of a call that goes on to a member: the client's metadata and deadline. Only
// the calls of gRPC clients wait during an outage.
rpc::CallOptions onward_options(const rpc::ServerCall& call, UpstreamLimits limits);

}  // namespace gatehouse::proxy::api
