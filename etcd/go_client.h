// How a proxy recognizes etcd's Go client, and makes it repeat a call at its next endpoint.
#pragma once

#include <string_view>

#include "common/rpc/metadata.h"
#include "etcd/errors.h"

namespace gatehouse::etcd {

// Of etcd's client libraries, only the Go client sends this metadata.
inline constexpr std::string_view kClientApiVersionKey = "client-api-version";

inline bool is_from_go_client(const rpc::Metadata& metadata) {
  return rpc::find(metadata, kClientApiVersionKey).has_value();
}

// Whether this stream may be ended with kNoConnection. The client's own keep-alive stream requires a
// leader, as do the watches that must not stay with a member that is cut off, and it opens both
// again at its next endpoint. Other streams look the same as those that an application has opened
// through the generated stubs, which would fail.
inline bool reopens_stream(const rpc::Metadata& metadata) {
  return is_from_go_client(metadata) && rpc::find(metadata, "hasleader") == "true";
}

// The client repeats even a write after this error, so it is only for a call that no member has
// received.
inline constexpr errors::Error kNoConnection{StatusCode::kUnavailable,
                                             "there is no connection available"};

}  // namespace gatehouse::etcd
