// PasswordTarget: lets calls carry a name and password (authorization_of() in credentials.h), which
// it replaces with a token. Other calls pass through untouched.
//
//   call with the cached token --> response
//        ^        | token refused
//        '----- login
//
// A password is hashed once per token, not once per call. Members revoke tokens when the password
// changes or the user is deleted, so the old password stops working with them. A call that is
// refused for its token has not been executed and is safe to repeat.
//
// Thread: the executor's.
#pragma once

#include <memory>
#include <string_view>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "etcd/access/token_cache.h"

namespace gatehouse::etcd {

class PasswordTarget final : public rpc::CallTarget {
 public:
  // All references outlive this object and its calls.
  PasswordTarget(env::Executor& executor, rpc::CallTarget& target, TokenCache& tokens)
      : executor_(executor), target_(target), tokens_(tokens) {}

  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override;
  env::Executor& executor() const { return executor_; }
  const TokenCache& tokens() const { return tokens_; }

 private:
  class Call;

  env::Executor& executor_;
  rpc::CallTarget& target_;
  TokenCache& tokens_;
};

}  // namespace gatehouse::etcd
