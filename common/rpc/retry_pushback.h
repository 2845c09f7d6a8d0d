// The trailer by which a server invites the client to repeat a failed call (gRPC proposal A6).
//
// grpc-go ignores the trailers after a truncated message, and reports Internal. A ServerCall that
// is finished there with this trailer is therefore reset with REFUSED_STREAM, which every gRPC
// client retries or reports as Unavailable. Use it only for calls that change nothing. A
// stream of requests that ends there with Unavailable is reset even without the trailer.
#pragma once

#include <string_view>

namespace gatehouse::rpc {

inline constexpr std::string_view kRetryPushbackKey = "grpc-retry-pushback-ms";

}  // namespace gatehouse::rpc
