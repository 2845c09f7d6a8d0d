#include "proxy/upstream/own_call.h"

#include <utility>

namespace gatehouse::upstream {

OwnCall::OwnCall(Upstream& upstream, SignIn& sign_in, std::string_view path, CallKind kind,
                 rpc::CallOptions options, rpc::ClientHandler& handler)
    : upstream_(upstream),
      sign_in_(sign_in),
      path_(path),
      kind_{.stream = kind.stream, .repeat = kind.repeat, .max_connection = kind.max_connection},
      options_(std::move(options)),
      handler_(handler) {
  start();
}

void OwnCall::start() {
  token_ = sign_in_.account().token();
  rpc::CallOptions options = options_;
  if (!token_.empty()) options.metadata.emplace_back("token", token_);
  rpc::ClientHandler& handler = *this;
  call_ = upstream_.start(path_, kind_, std::move(options), handler);
}

void OwnCall::repeat() {
  start();
  call_->send(request_);
  call_->half_close();
}

void OwnCall::send(std::string_view message) {
  request_.assign(message);
  call_->send(message);
}

void OwnCall::on_finish(const rpc::CallResult& result) {
  // With a client certificate that has no name, a call without a token is denied, not challenged.
  const bool needs_token =
      Account::is_about_token(result.status.message()) ||
      (token_.empty() && result.status.code() == StatusCode::kPermissionDenied);
  if (needs_token && !std::exchange(repeated_, true)) {
    // Another loop may have signed in meanwhile.
    const std::string token = sign_in_.account().token();
    if (token != token_ && !token.empty()) return repeat();
    refusal_ = result;
    if (sign_in_.wait(login_)) return;
  }
  handler_.on_finish(result);
}

void OwnCall::on_login() {
  const Result<std::string> token = login_.take();
  if (token.ok()) return repeat();
  // The callers take a refusal for the members' verdict on the account.
  if (SignIn::is_temporary(token.status())) {
    return handler_.on_finish(
        {unavailable("cannot sign in: " + token.status().message()), {}, rpc::Executed::kNo});
  }
  const rpc::CallResult refusal = std::move(refusal_);  // this may end in the call below
  handler_.on_finish(refusal);
}

}  // namespace gatehouse::upstream
