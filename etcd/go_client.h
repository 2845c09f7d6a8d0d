// How a proxy recognizes etcd's Go client, and makes it repeat a call at its next endpoint.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/rpc/metadata.h"
#include "etcd/errors.h"
#include "etcd/watch_progress.h"

namespace gatehouse::etcd {

// Of etcd's client libraries, only the Go client sends this metadata.
inline constexpr std::string_view kClientApiVersionKey = "client-api-version";

inline bool is_from_go_client(const rpc::Metadata& metadata) {
  return rpc::find(metadata, kClientApiVersionKey).has_value();
}

// Whether this client logs in again when its watch stream ends with Unavailable, and resumes the
// watches exactly. The Go client does so since 3.6; early releases of 3.5, which name themselves like
// the later ones, can repeat an event. jetcd resumes too, but reports the error, and its user agent is
// that of any Java program. Node's etcd3 and python-etcd3 keep their old token. See
// tests/clients/users_test.py.
inline bool resumes_with_new_token(const rpc::Metadata& metadata) {
  constexpr int64_t kFirstVersion = 3'006'000;
  const auto version = rpc::find(metadata, kClientApiVersionKey);
  return version && version_number(std::string(*version) + ".0") >= kFirstVersion;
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
