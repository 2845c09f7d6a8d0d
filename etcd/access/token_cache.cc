#include "etcd/access/token_cache.h"

#include "common/base/utf8.h"
#include "common/codec/base64.h"
#include "common/rpc/typed.h"
#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

// Malformed credentials give an empty request, which members refuse like a wrong password.
etcdserverpb::AuthenticateRequest login_request(std::string_view credentials) {
  etcdserverpb::AuthenticateRequest request;
  const Result<std::string> pair = codec::base64_decode(credentials);
  if (!pair.ok() || !is_utf8(*pair)) return request;
  const size_t colon = pair->find(':');
  request.set_name(pair->substr(0, colon));
  if (colon != std::string::npos) request.set_password(pair->substr(colon + 1));
  return request;
}

}  // namespace

std::string TokenCache::find(std::string_view credentials) const {
  const auto found = tokens_.find(codec::sha256(credentials));
  return found == tokens_.end() ? "" : found->second;
}

std::shared_ptr<TokenCache::Login> TokenCache::log_in(std::string_view credentials,
                                                      rpc::CallTarget& target,
                                                      const rpc::CallOptions& options) {
  const Key key = codec::sha256(credentials);
  if (auto running = logins_[key].lock()) return running;
  std::erase_if(logins_, [](const auto& entry) { return entry.second.expired(); });
  auto login = std::make_shared<Login>();
  logins_[key] = login;
  using Response = etcdserverpb::AuthenticateResponse;
  login->call = rpc::call_unary_typed<Response>(
      target, "/etcdserverpb.Auth/Authenticate", options, login_request(credentials),
      [this, key, owner = login.get()](const rpc::CallResult& result, const Response& response) {
        logins_.erase(key);
        owner->token.emplace(store(key, result.status, response.token()));
        for (env::Timer* waiter : owner->waiters) waiter->arm(0);
      });
  return login;
}

Result<std::string> TokenCache::store(const Key& key, const Status& status,
                                      const std::string& token) {
  tokens_.erase(key);
  if (status.message() == errors::kAuthNotEnabled.text) return std::string();
  if (status.message().find("authentication failed") != std::string::npos) {
    return Status(StatusCode::kUnauthenticated, status.message());
  }
  if (!status.ok()) return status;
  if (tokens_.size() >= kMaxTokens) {
    const auto victim = tokens_.upper_bound(key);  // effectively random, as the keys are hashes
    tokens_.erase(victim == tokens_.end() ? tokens_.begin() : victim);
  }
  tokens_[key] = token;
  return token;
}

}  // namespace gatehouse::etcd
