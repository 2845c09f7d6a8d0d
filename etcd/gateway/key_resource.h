// /v3/key: one key as an HTTP resource, with the raw value as the body. See docs/rest.md.
//
//   GET, HEAD     Range
//   PUT, DELETE   Txn, with If-Match and If-None-Match as its comparisons
//   PUT with ttl  LeaseGrant first, and LeaseRevoke if the write certainly did not happen
//
// Thread: the executor's.
#pragma once

#include <memory>
#include <string_view>

#include "etcd/gateway/exchange.h"

namespace gatehouse::gateway {

// Below the version prefix, like transcode::Route::path.
inline constexpr std::string_view kKeyResourcePath = "/key";

std::unique_ptr<http::StreamHandler> start_key_resource(Context context);

}  // namespace gatehouse::gateway
