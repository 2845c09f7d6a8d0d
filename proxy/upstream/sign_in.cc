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
    if (must_wait(paused_until_ms_)) return false;
    ask();
  }
  waiter.wait(login_);
  return true;
}

void SignIn::refresh() {
  if (!in_flight() && !must_wait(refresh_from_ms_)) ask();
}

bool SignIn::must_wait(uint64_t until_ms) const {
  return upstream_.executor().now_ms() < until_ms && generation_ == account_.generation();
}

void SignIn::ask() {
  const Account::Credentials credentials = account_.credentials();
  generation_ = credentials.generation;
  paused_until_ms_ = 0;
  refresh_from_ms_ = upstream_.executor().now_ms() + kPauseMs;
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  Target target(upstream_, {.repeat = Repeat::kUntilAnswered});
  login_ = std::make_shared<etcd::Login>(
      target, options, credentials.name, credentials.password,
      [this, name = credentials.name](Result<std::string>& token, rpc::Executed executed) {
        on_login(name, token, executed);
      });
}

void SignIn::on_login(const std::string& name, Result<std::string>& token, rpc::Executed executed) {
  authentication_off_ = token.ok() && token->empty();
  const bool had_token = account_.has_current_token();
  const bool is_verdict =
      token.ok() || (executed == rpc::Executed::kYes && !is_temporary(token.status()));
  if (is_verdict && !account_.on_verdict(generation_, token)) {
    token = unavailable("the proxy's user or password has changed");
    return;
  }
  if (!token.ok()) {
    if (is_verdict) paused_until_ms_ = upstream_.executor().now_ms() + kPauseMs;
    LOG_WARN_LIMITED(upstream_.logger(), "the members do not let the proxy sign in", {"user", name},
                     {"error", token.status().message()});
  } else if (!authentication_off_ && !had_token) {
    LOG_INFO(upstream_.logger(), "signed in to the cluster", {"user", name});
  }
}

}  // namespace gatehouse::upstream
