// The cache headers of every response to GET and HEAD (RFC 9111): Date, and the following.
//
//   the handler sets       the response has
//   no Cache-Control       no-store
//   a Cache-Control        that, with "private" if the request has credentials, and Vary
//
// Caches recognize only Authorization as credentials, not cookies, metadata or certificates, and
// nginx does not even recognize that.
//
// Thread: the stream's.
#pragma once

#include <memory>

#include "common/http/exchange.h"
#include "common/web/stream_decorator.h"

namespace gatehouse::web {

std::unique_ptr<http::StreamHandler> start_with_cache_headers(http::ServerStream& stream,
                                                              const StartHandler& start);

}  // namespace gatehouse::web
