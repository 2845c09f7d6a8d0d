// HttpCaller: makes unary calls as the caller of one HTTP request (credentials.h). A name and
// password (HTTP Basic) are exchanged for a token when the members ask for one; the token is cached
// for all requests with the same name and password.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/env/executor.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "etcd/access/credentials.h"

namespace gatehouse::etcd {

// The tokens of one cluster, by the Basic credentials as they are sent.
class TokenCache {
 public:
  const std::string* find(std::string_view credentials) const;
  void keep(std::string_view credentials, std::string token);
  void forget(std::string_view credentials) { tokens_.erase(std::string(credentials)); }

 private:
  static constexpr size_t kMaxTokens = 1000;  // failed logins take no room

  std::unordered_map<std::string, std::string> tokens_;
};

class HttpCaller {
 public:
  // All references outlive it. `timeout_ms` applies to each call and to each login.
  HttpCaller(const http::ServerStream& stream, env::Executor& executor, rpc::CallTarget& target,
             TokenCache& tokens, uint64_t timeout_ms);

  // One at a time. `done` is not called if this is destroyed or cancelled first.
  void call(std::string_view method, std::string message, rpc::UnaryDone done);
  void cancel() { call_.reset(); }

  // Options without a deadline, for a stream. Use them after a call has succeeded.
  rpc::CallOptions watch_options() const;

 private:
  void log_in(std::string_view method, std::string message, rpc::UnaryDone done);
  rpc::CallOptions call_options() const;

  const http::ServerStream& stream_;
  env::Executor& executor_;
  rpc::CallTarget& target_;
  TokenCache& tokens_;
  const uint64_t timeout_ms_;
  const Credentials credentials_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::etcd
