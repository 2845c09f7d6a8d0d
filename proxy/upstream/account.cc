#include "proxy/upstream/account.h"

#include "etcd/access/credentials.h"

namespace gatehouse::upstream {

void Account::change(std::string name, std::string password) {
  const MutexLock lock(mutex_);
  credentials_ = {std::move(name), std::move(password), credentials_.generation + 1};
  refusal_.reset();
}

bool Account::on_verdict(uint64_t generation, const Result<std::string>& token) {
  const MutexLock lock(mutex_);
  if (generation != credentials_.generation) return false;
  refusal_ = token.ok() ? "" : token.status().message();
  if (token.ok()) {
    token_ = *token;
    token_generation_ = generation;
  }
  return true;
}

void Account::sign(rpc::CallOptions& options) const {
  std::string token = this->token();
  if (!token.empty()) options.metadata.emplace_back("token", std::move(token));
}

bool Account::is_about_token(std::string_view message) { return etcd::is_token_error(message); }

}  // namespace gatehouse::upstream
