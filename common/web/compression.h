// gzip for HTTP responses, applied while they are sent.
//
// Thread: the executor's.
#pragma once

#include <list>
#include <memory>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/web/stream_decorator.h"

namespace gatehouse::web {

// Whether Accept-Encoding allows gzip (RFC 9110 section 12.5.3).
bool accepts_gzip(const http::RequestHead& head);

// Compresses the responses of one event loop. Not for gRPC.
//
// These are sent unchanged: statuses other than 200, bodies that fit in one packet or are already
// encoded, and live streams (X-Accel-Buffering: no), each of which would hold 256 KiB of zlib's
// state while it is open. A client whose library offers gzip by itself gets it only where it helps:
// not on this host, and not while many responses wait for compression.
//
// The loop compresses one slice per turn, however many responses there are, and only as fast as
// their clients read. Bytes that wait for compression count in unsent(), so a handler's
// back-pressure works as usual.
class Compressor {
 public:
  // The responses that have a slice to compress. Only the first timer is armed.
  using Queue = std::list<env::Timer*>;

  // `executor` is the same in every call. The handler may outlive this object.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, env::Executor& executor,
                                             const StartHandler& start_handler) const;

 private:
  const std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
};

}  // namespace gatehouse::web
