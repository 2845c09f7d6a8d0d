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

// The client repeats even a write after this error, so it is only for a call that no member has
// received.
inline constexpr errors::Error kNoConnection{StatusCode::kUnavailable,
                                             "there is no connection available"};

}  // namespace gatehouse::etcd
