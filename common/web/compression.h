// gzip for HTTP responses, applied while they are sent.
//
// Thread: the executor's.
#pragma once

#include <memory>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/web/stream_decorator.h"

namespace gatehouse::web {

// Whether Accept-Encoding allows gzip (RFC 9110 section 12.5.3).
bool accepts_gzip(const http::RequestHead& head);

// Starts a handler and, if the client accepts gzip, compresses its response. Not for gRPC.
//
// These are sent unchanged: statuses other than 200, bodies that fit in one packet or are already
// encoded, and live streams (X-Accel-Buffering: no), each of which would hold 256 KiB of zlib's
// state while it is open.
//
// The body is compressed in slices, one per turn and only as fast as the client reads. Bytes that
// wait for compression count in unsent(), so the handler's back-pressure works as usual.
std::unique_ptr<http::StreamHandler> start_compressed(http::ServerStream& stream,
                                                      env::Executor& executor,
                                                      const StartHandler& start);

}  // namespace gatehouse::web
