#include "etcd/access/token_cache.h"

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "common/codec/base64.h"

namespace gatehouse::etcd {

std::string TokenCache::find(std::string_view credentials) const {
  const Key key = codec::sha256(credentials);
  const MutexLock lock(tokens_->mutex);
  const auto found = tokens_->by_key.find(key);
  return found == tokens_->by_key.end() ? "" : found->second;
}

std::shared_ptr<Login> TokenCache::log_in(std::string_view credentials,
                                          const rpc::CallOptions& options) {
  const Key key = codec::sha256(credentials);
  if (auto running = logins_[key].lock()) return running;
  std::erase_if(logins_, [](const auto& entry) { return entry.second.expired(); });
  // Members refuse the empty name of malformed credentials like a wrong password. Text without a
  // colon may be a password, and names are logged.
  const Result<std::string> decoded = codec::base64_decode(credentials);
  const std::string pair = decoded.ok() && is_utf8(*decoded) ? *decoded : "";
  const size_t colon = pair.find(':');
  auto login = std::make_shared<Login>(
      server_, options, colon == std::string::npos ? "" : pair.substr(0, colon),
      colon == std::string::npos ? "" : pair.substr(colon + 1),
      [this, key](Result<std::string>& token, rpc::Executed) { store(key, token); });
  logins_[key] = login;
  return login;
}

void TokenCache::store(const Key& key, Result<std::string>& token) {
  CHECK(logins_.erase(key) == 1);
  const MutexLock lock(tokens_->mutex);
  std::map<Key, std::string>& tokens = tokens_->by_key;
  tokens.erase(key);
  if (!token.ok() && token.status().message().find("authentication failed") != std::string::npos) {
    token = Status(StatusCode::kUnauthenticated, token.status().message());
  }
  if (!token.ok() || token->empty()) return;
  if (tokens.size() >= kMaxTokens) {
    const auto victim = tokens.upper_bound(key);  // effectively random, as the keys are hashes
    tokens.erase(victim == tokens.end() ? tokens.begin() : victim);
  }
  tokens[key] = *token;
  CHECK(tokens.size() <= kMaxTokens);
}

}  // namespace gatehouse::etcd
