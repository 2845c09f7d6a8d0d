// TokenRefresher: keeps simple tokens alive at one member while they are in use at others.
//
// Each member expires a simple token by its own last use of it. A client of the proxy cannot see
// that its calls reach only some members (writes go to the leader), so the proxy shows the token to
// the rest, in an empty transaction: that needs no permission, no leader and no log entry. An idle
// token is never refreshed.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>

#include "common/env/executor.h"
#include "common/rpc/client.h"

namespace gatehouse::upstream {

class TokenRefresher {
 public:
  // A token is refreshed at most once per interval. The interval grows with the number of tokens in
  // use, which limits the member to about 100 refreshes a second from this loop.
  static constexpr uint64_t kMinIntervalMs = 1000;
  static constexpr uint64_t kIntervalPerTokenMs = 10;
  static constexpr size_t kMaxTokens = 10'000;

  // Both outlive it.
  TokenRefresher(env::Executor& executor, rpc::CallTarget& member)
      : executor_(executor), member_(member) {}

  // The call's token if it is a simple one, else "". Signed tokens have a fixed lifetime.
  static std::string_view simple_token(const rpc::Metadata& metadata);

  // Another member has just accepted the token.
  void refresh(std::string_view token);

 private:
  struct Refresh {
    std::string token;
    uint64_t sent_ms = 0;
    std::unique_ptr<rpc::ClientCall> call;
  };

  env::Executor& executor_;
  rpc::CallTarget& member_;
  std::deque<Refresh> recent_;                   // oldest first
  std::unordered_set<std::string_view> tokens_;  // views into recent_
};

}  // namespace gatehouse::upstream
