// The plain HTTP paths: is it alive, is it ready, which version, how is it doing.
//
// Of the process:
//   /livez          it turns; nothing about the members, which a restart would not mend
//   /proxy/metrics  our own
// Of one way to the members, by Admin:
//   /health         a linearizable read through the proxy: {"health":"true","reason":""} or 503
//   /readyz         as /health, and not shutting down; ?verbose lists the checks and active alarms
//   /version        a member's answer
//   /metrics        a member's metrics, as etcd's proxy has it
//   /proxy/health   as /health
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/http/exchange.h"
#include "common/metrics/metrics.h"
#include "common/net/dialer.h"
#include "etcd/access/token_cache.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::admin {

// What etcd's proxy gives the read behind its /health.
inline constexpr uint64_t kHealthTimeoutMs = 1000;
inline constexpr uint64_t kFetchTimeoutMs = 5000;

// The check behind /health, /readyz and gRPC health: a linearizable read through the members.
// `failure` is empty if it has succeeded. Destroying the returned call cancels it.
std::unique_ptr<rpc::ClientCall> check_members(
    upstream::Upstream& upstream, UniqueFunction<void(const std::string& failure)> done);

// Null when the path is none of the process's.
std::unique_ptr<http::StreamHandler> start_own(http::ServerStream& stream,
                                               const metrics::Registry& registry);

class Admin {
 public:
  using DialerFor = upstream::Upstream::DialerFor;

  // For one loop. All that is referred to must outlive it. `http_dialer_for`: as OneRequest wants it.
  // `shutting_down` is set by the process, on any thread.
  Admin(upstream::Upstream& upstream, DialerFor http_dialer_for,
        const std::atomic<bool>& shutting_down);

  // Null when the path is none of its own.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream);

  // For a GET of ui::kMembersPath.
  std::unique_ptr<http::StreamHandler> start_member_statuses(http::ServerStream& stream,
                                                             etcd::TokenCache& tokens);

  struct Parts {
    upstream::Upstream& upstream;
    DialerFor http_dialer_for;
    const std::atomic<bool>& shutting_down;
  };

 private:
  Parts parts_;
};

}  // namespace gatehouse::admin
