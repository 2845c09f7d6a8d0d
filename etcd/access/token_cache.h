// TokenCache: the tokens that one cluster has issued for HTTP Basic credentials, and the logins in
// flight. It decides nothing: members verify the token of every call. Entries are indexed by a hash
// of the credentials, so passwords are not retained.
//
// Thread: one executor's.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/codec/sha256.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"

namespace gatehouse::etcd {

class TokenCache {
 public:
  // One Authenticate call, shared by concurrent requests and canceled when the last one drops it.
  struct Login {
    // Set when the call ends. The token is empty if authentication is disabled. Wrong credentials
    // are Unauthenticated.
    std::optional<Result<std::string>> token;
    std::set<env::Timer*> waiters;  // armed when the call ends; each owner removes its own
    std::unique_ptr<rpc::ClientCall> call;
  };

  // `credentials` is the base64 of "name:password". Returns "" if there is no token.
  std::string find(std::string_view credentials) const;

  // Starts a login, or joins the one in flight. Its result replaces the cached token.
  std::shared_ptr<Login> log_in(std::string_view credentials, rpc::CallTarget& target,
                                const rpc::CallOptions& options);

 private:
  using Key = codec::Sha256::Digest;

  static constexpr size_t kMaxTokens = 10'000;  // failed logins add none

  Result<std::string> store(const Key& key, const Status& status, const std::string& token);

  std::map<Key, std::string> tokens_;
  std::map<Key, std::weak_ptr<Login>> logins_;
};

}  // namespace gatehouse::etcd
