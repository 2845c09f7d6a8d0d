// One REST request on its way: a unary call, or a stream of JSON lines.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "common/web/answer.h"
#include "etcd/access/source_headers.h"
#include "etcd/gateway/gateway.h"
#include "etcd/gateway/query_fields.h"
#include "etcd/transcode/transcoder.h"

namespace gatehouse::gateway {

// What an exchange works with; all that it refers to outlives it.
struct Context {
  http::ServerStream& stream;
  const RouteInfo& info;
  env::Executor& executor;
  const transcode::Transcoder& transcoder;
  const Limits& limits;
  const web::Cors& cors;
  rpc::CallOptions options;
  transcode::BytesAs form = transcode::BytesAs::kBase64;  // both ways
  QueryFields query = {};
  // The client sees HTTP/1 chunks. Some, such as etcd3gw, parse each chunk as one message.
  bool chunked = false;

  // The encoded request message for one JSON value of the body.
  Result<std::string> request_from(std::string_view json) const;
  // For options.peer: a gateway call has the client's address, but never its certificate.
  std::shared_ptr<const env::PeerInfo> address_only = nullptr;
};

// Waits for the whole body, calls, answers.
std::unique_ptr<http::StreamHandler> start_unary(Context context);

// Server and bidirectional streams: {"result":…} lines as answers come, {"error":…} when it fails.
std::unique_ptr<http::StreamHandler> start_stream(Context context);

// Takes the offer of a GET to go over to WebSocket, as etcd's gateway does: each message from the
// client is a piece of the body of a POST to the same path, made by `start`; each line of its answer
// is a message back. A unary path takes one message. Answers an offer that is no proper handshake.
std::unique_ptr<http::StreamHandler> start_websocket(
    http::ServerStream& stream, env::Executor& executor, const Limits& limits,
    const std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>& start);

// What `?encoding=` in a request's query says of the `bytes` fields; InvalidArgument for what there
// is not.
Result<transcode::BytesAs> form_of(std::string_view query);

// The gateway's answer to a failed call: the code's HTTP status, the JSON body, the headers that go
// with them.
web::Answer error_answer(const Status& status, std::string body);

// For the head of every stream: nginx, which holds answers back until it has some kilobytes of
// them, passes each line on as it comes.
void add_unbuffered(http::Headers& headers);

// ResourceExhausted in gRPC's words for a body over the limit.
Status body_too_large(size_t limit);

// Adds a successful call's metadata as Grpc-Metadata-*, and the source headers as they are.
void add_metadata(const etcd::SourceHeaders& source, http::Headers& headers);

}  // namespace gatehouse::gateway
