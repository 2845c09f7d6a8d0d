// The handlers of a proxy's health checks, version and metrics. Their paths are in proxy/router.cc.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/http/exchange.h"
#include "common/net/dialer.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::admin {

// The time for the read behind /health. It is longer while a member answers the probes, because all
// proxies of a cluster that is only busy would otherwise leave their load balancers together.
inline constexpr uint64_t kHealthTimeoutMs = 1000;
inline constexpr uint64_t kBusyHealthTimeoutMs = 5000;
inline constexpr uint64_t kFetchTimeoutMs = 5000;

// The check behind /health, /readyz and gRPC health: a linearizable read through the members.
// `failure` is empty if it has succeeded. Destroying the returned call cancels it.
std::unique_ptr<rpc::ClientCall> check_members(
    upstream::Upstream& upstream, UniqueFunction<void(const std::string& failure)> done);

// One route's members, on one loop. It outlives the handlers, and so does all that it refers to.
struct Context {
  upstream::Upstream& upstream;
  net::Dialer& http_dialer;                       // for httpio::OneRequest
  const std::atomic<bool>& shutting_down;         // set by the process, on any thread
  std::function<std::string()> dns_problem;       // why DNS queries fail, or empty
  std::function<std::vector<std::string>()> other_problems;  // such as "mirror …"
};

// The event loop runs. It ignores the members, which a restart of the proxy would not repair.
std::unique_ptr<http::StreamHandler> start_livez(http::ServerStream& stream);
// check_members(): {"health":"true","reason":""}, or 503 with Upstream::problems() in the reason.
std::unique_ptr<http::StreamHandler> start_members_health(http::ServerStream& stream,
                                                          const Context& context);
// The same check, and the proxy is not shutting down. ?verbose lists the checks, after a line that
// begins with "[!]" for each active alarm, each of Upstream::problems(), a problem of DNS and each
// problem of a mirror, a rendered file or the quota.
std::unique_ptr<http::StreamHandler> start_readyz(http::ServerStream& stream,
                                                  const Context& context);
// A member's response to a GET of the same path.
std::unique_ptr<http::StreamHandler> start_fetch(http::ServerStream& stream,
                                                 const Context& context);

}  // namespace gatehouse::admin
