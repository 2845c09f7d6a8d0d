// Differences between versions of nghttp2 that a peer can observe.
#pragma once

#include <nghttp2/nghttp2.h>

namespace gatehouse::http::testing {

// Since 1.67, a flow control violation on one stream or a malformed response closes the whole
// connection, as RFC 9113 section 5.4.1 allows.
inline bool escalates_stream_errors() { return nghttp2_version(0x014300) != nullptr; }

}  // namespace gatehouse::http::testing
