#include "etcd/access/login.h"

#include "common/base/check.h"
#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/client/call.h"
#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

Result<std::string> issued_token(const Status& status, const std::string& token) {
  if (errors::kAuthNotEnabled.matches(status)) return std::string();
  if (!status.ok()) return status;
  if (token.empty()) return internal_error("the response to a login has no token");
  return token;
}

}  // namespace

Login::Login(rpc::CallTarget& target, const rpc::CallOptions& options, const std::string& name,
             const std::string& password, Done done) {
  // Older members refuse a login that carries an expired token.
  for (const auto& entry : options.metadata) CHECK(!is_credential(entry.first));
  etcdserverpb::AuthenticateRequest request;
  request.set_name(name);
  request.set_password(password);
  call_ = client::call(
      target, client::kAuthenticate, options, request,
      [this, done = std::move(done)](const rpc::CallResult& result, const auto& response) mutable {
        done(token_.emplace(issued_token(result.status, response.token())), result.executed);
        for (env::Timer* waiter : waiters_) waiter->arm(0);
        call_.reset();
      });
}

Login::Waiter::~Waiter() {
  if (login_) login_->waiters_.erase(place_);
}

void Login::Waiter::wait(std::shared_ptr<Login> login) {
  CHECK(!login_ && login->in_flight());
  login_ = std::move(login);
  place_ = login_->waiters_.insert(login_->waiters_.end(), &ended_);
}

Result<std::string> Login::Waiter::take() {
  login_->waiters_.erase(place_);
  const std::shared_ptr<Login> login = std::exchange(login_, nullptr);
  return login->token_.value_or(Status(StatusCode::kDeadlineExceeded, "context deadline exceeded"));
}

}  // namespace gatehouse::etcd
