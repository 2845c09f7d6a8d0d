// TokenCache: the tokens that one cluster has issued for HTTP Basic credentials, and the logins in
// flight. It decides nothing: members verify the token of every call. Entries are indexed by a hash
// of the credentials, so passwords are not retained.
//
// An event loop has one per cluster, for all HTTP paths. Clusters must not share one.
//
// Thread: one executor's.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/codec/sha256.h"
#include "common/rpc/client.h"
#include "etcd/access/login.h"

namespace gatehouse::etcd {

class TokenCache {
 public:
  using Key = codec::Sha256::Digest;
  // Loops that share these recognize each other's clients while no login is possible.
  struct Tokens {
    Mutex mutex;
    std::map<Key, std::string> by_key GUARDED_BY(mutex);
  };

  // `server` receives the logins and outlives the cache. It is the program's own gRPC server,
  // because a proxy can name the user of a token only if it has recorded the login.
  explicit TokenCache(rpc::CallTarget& server, std::shared_ptr<Tokens> shared = nullptr)
      : server_(server), tokens_(shared ? std::move(shared) : std::make_shared<Tokens>()) {}

  // `credentials` is the base64 of "name:password". Returns "" if there is no token.
  std::string find(std::string_view credentials) const;

  // Starts a login, or joins the one in flight. Its result replaces the cached token. Wrong
  // credentials are Unauthenticated.
  std::shared_ptr<Login> log_in(std::string_view credentials, const rpc::CallOptions& options);

 private:
  static constexpr size_t kMaxTokens = 10'000;  // failed logins add none

  void store(const Key& key, Result<std::string>& token);

  rpc::CallTarget& server_;
  const std::shared_ptr<Tokens> tokens_;
  std::map<Key, std::weak_ptr<Login>> logins_;
};

}  // namespace gatehouse::etcd
