#include "proxy/upstream/account.h"

#include "etcd/access/credentials.h"

namespace gatehouse::upstream {

void Account::sign(rpc::CallOptions& options) const {
  std::string token = this->token();
  if (!token.empty()) options.metadata.emplace_back("token", std::move(token));
}

bool Account::is_about_token(std::string_view message) { return etcd::is_token_error(message); }

}  // namespace gatehouse::upstream
