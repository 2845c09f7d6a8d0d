// Caller: calls on behalf of one HTTP request. A client of v2 sends name and password each time
// (HTTP Basic); v3 wants the token of a login, which is made when it is needed and kept for all
// requests with the same credentials.
//
// Thread: the store's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/result.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"

namespace gatehouse::v2keys {

class Service;

// By credentials, as they are sent; an empty one where the store asks for none.
class Tokens {
 public:
  const std::string* find(const std::string& credentials) const;
  void keep(const std::string& credentials, std::string token);
  void forget(const std::string& credentials) { tokens_.erase(credentials); }

 private:
  static constexpr size_t kMaxTokens = 1000;  // of guessed passwords none are kept

  std::unordered_map<std::string, std::string> tokens_;
};

class Caller {
 public:
  // Both outlive it.
  Caller(Service& service, const http::ServerStream& stream);

  // One at a time. `done` does not come when this is destroyed or cancelled before.
  void call(std::string_view method, std::string message, rpc::UnaryDone done);
  void cancel() { call_.reset(); }

  // For a call that has no end; after another has succeeded.
  rpc::CallOptions watch_options() const;

 private:
  void start(std::string_view method, std::string message, rpc::UnaryDone done, bool may_log_in);
  void log_in(std::string_view method, std::string message, rpc::UnaryDone done);
  rpc::CallOptions call_options() const;

  Service& service_;
  const http::ServerStream& stream_;
  const std::string credentials_;  // "" where there are none
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::v2keys
