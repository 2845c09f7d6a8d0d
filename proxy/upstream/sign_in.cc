#include "proxy/upstream/sign_in.h"

#include "etcd/errors.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

// A pause would use up most of the time in which this host's lease must be renewed.
bool SignIn::is_temporary(const Status& refusal) {
  return refusal.code() == StatusCode::kFailedPrecondition ||
         refusal.code() == StatusCode::kUnavailable ||
         refusal.code() == StatusCode::kDeadlineExceeded ||
         refusal.code() == StatusCode::kResourceExhausted ||
         etcd::errors::kTooManyRequests.matches(refusal);
}

bool SignIn::wait(etcd::Login::Waiter& waiter) {
  if (!in_flight()) {
    if (upstream_.executor().now_ms() < paused_until_ms_) return false;
    ask();
  }
  waiter.wait(login_);
  return true;
}

void SignIn::refresh() {
  if (!in_flight() && upstream_.executor().now_ms() >= refresh_from_ms_) ask();
}

void SignIn::ask() {
  refresh_from_ms_ = upstream_.executor().now_ms() + kPauseMs;
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  Target target(upstream_, {.repeat = Repeat::kUntilAnswered});
  login_ = std::make_shared<etcd::Login>(
      target, options, account_.name(), account_.password(),
      [this](Result<std::string>& token, rpc::Executed executed) { on_login(token, executed); });
}

void SignIn::on_login(Result<std::string>& token, rpc::Executed executed) {
  authentication_off_ = token.ok() && token->empty();
  if (!token.ok()) {
    if (executed == rpc::Executed::kYes && !is_temporary(token.status())) {
      paused_until_ms_ = upstream_.executor().now_ms() + kPauseMs;
      account_.on_verdict(token.status().message());
    }
    LOG_WARN_LIMITED(upstream_.logger(), "the members do not let the proxy sign in",
                     {"user", account_.name()}, {"error", token.status().message()});
    return;
  }
  if (!authentication_off_ && account_.token().empty()) {
    LOG_INFO(upstream_.logger(), "signed in to the cluster", {"user", account_.name()});
  }
  account_.on_verdict("");
  account_.set_token(*token);
}

}  // namespace gatehouse::upstream
