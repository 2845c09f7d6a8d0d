// Recorder: counts the calls of one event loop in a Meter and writes them to the audit log.
//
// It sits between a server and its handlers. REST, WebSocket and v2 requests become calls on that
// server, and mirrors answer behind it, so it sees all of them. http_audit.h covers requests that
// never become calls.
//
// As the outermost layer of each call, it also canonicalizes requests (etcd/canonical/encoding.h),
// so the audit log, validation, permission checks and the Raft log all see the same bytes.
//
// Thread: the loop's.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/rpc/server.h"
#include "etcd/canonical/encoding.h"
#include "etcd/usage/audit_log.h"
#include "etcd/usage/meter.h"
#include "etcd/usage/request_summary.h"
#include "etcd/usage/token_users.h"

namespace gatehouse::usage {

// The user of a token that is invalid, or whose login a proxy has not seen.
inline constexpr std::string_view kUnknownUser = "(unknown)";

class Recorder {
 public:
  // The caller's name, which is empty if it is anonymous, or nothing for an unknown token.
  using Identify =
      std::function<std::optional<std::string>(const rpc::Metadata&, const env::PeerInfo&)>;

  struct Options {
    Identify identify;
    AuditLog* audit = nullptr;
    TokenUsers* logins = nullptr;  // receives successful logins
    std::string route;
    // For the audit log. If it is set, local clients are also counted by connection.
    FindLocalClient find_local_client;
    // Learns of each call that fails for lack of space in the database.
    std::function<void(std::string_view user, const env::PeerInfo&, env::Executor&)> on_no_space;
  };

  // The meter and what the options point to outlive it. It outlives the calls that it records.
  Recorder(env::Executor& executor, Meter& meter, Options options);

  // Records the methods that the server has now, except gRPC's health checks and reflection.
  // Their handlers receive canonical requests only; a malformed one fails the call.
  void attach_to(rpc::Server& server, canonical::Purpose purpose);

  // The result is valid until the next call.
  std::string_view user_of(const rpc::Metadata& metadata, const env::PeerInfo& peer);
  const MethodInfo& method_info(std::string_view path);
  const Options& options() const { return options_; }
  Meter::Shard& shard() { return shard_; }
  env::Executor& executor() { return executor_; }
  uint64_t now_ms() const { return executor_.now_ms(); }

 private:
  static constexpr size_t kCachedTokens = 512;

  env::Executor& executor_;
  Meter::Shard& shard_;
  const Options options_;
  RecentTokens users_{kCachedTokens};  // avoids the locks behind `identify`
  std::string last_user_;
  NameMap<MethodInfo> methods_;
};

}  // namespace gatehouse::usage
