// Every HTTP path, other than gRPC's, that a member or a proxy serves to clients, and who may use
// it. Both routers look a request up here before any handler sees it, so a path without a row is
// not served.
//
// Thread: any.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "common/http/exchange.h"
#include "common/web/answer.h"
#include "etcd/required.h"

namespace gatehouse::etcd {

enum class HttpPermission : uint8_t {
  kPublic,  // anyone who reaches the port; the answer has no keys or values
  // The handler reaches the cluster only by RPCs with the caller's credentials, so the permissions
  // in etcd/rpcs.cc apply.
  kAsCaller,
  kLocalAsCaller,  // the same, and only for programs on this host (web::is_from_this_host)
};

enum class ServedBy : uint8_t { kBoth, kMember, kProxy };

struct HttpRoute {
  std::string_view path;
  Required<HttpPermission> permission;
  bool subtree = false;  // includes everything below "<path>/"
  ServedBy served_by = ServedBy::kBoth;
  bool json_errors = false;  // refusals have the body of the REST gateway's errors

  // The answer for a client that must not reach the handler.
  std::optional<web::Answer> refusal(const http::ServerStream& stream) const;
};

// Null if `program` does not serve the path, which has no query.
const HttpRoute* find_http_route(ServedBy program, std::string_view path);

}  // namespace gatehouse::etcd
