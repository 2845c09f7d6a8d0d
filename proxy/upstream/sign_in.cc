#include "proxy/upstream/sign_in.h"

#include <utility>

#include "proto/rpc.pb.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

namespace {
constexpr std::string_view kAuthenticatePath = "/etcdserverpb.Auth/Authenticate";
}  // namespace

bool SignIn::wait(Waiter& waiter) {
  if (!call_ && upstream_.executor().now_ms() < paused_until_ms_) return false;
  waiter.list_ = &waiters_;
  waiter.place_ = waiters_.insert(waiters_.end(), &waiter);
  if (!call_) ask();
  return true;
}

void SignIn::cancel(Waiter& waiter) {
  if (waiter.list_ == nullptr) return;
  waiter.list_->erase(waiter.place_);
  waiter.list_ = nullptr;
}

void SignIn::refresh() {
  if (!call_ && upstream_.executor().now_ms() >= refresh_from_ms_) ask();
}

void SignIn::ask() {
  refresh_from_ms_ = upstream_.executor().now_ms() + kPauseMs;
  etcdserverpb::AuthenticateRequest request;
  request.set_name(account_.name());
  request.set_password(account_.password());
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  Target target(upstream_, {.repeat = Repeat::kUntilAnswered});
  call_ = rpc::call_unary(target, kAuthenticatePath, options, request.SerializeAsString(),
                          [this](const rpc::CallResult& result, std::string_view response) {
                            on_answer(result, response);
                          });
}

void SignIn::on_answer(const rpc::CallResult& result, std::string_view response) {
  const bool done = take(result, response);
  upstream_.executor().destroy_later(std::move(call_));
  // Who is told may wait again.
  std::list<Waiter*> told;
  for (Waiter* waiter : waiters_) waiter->list_ = &told;
  told.splice(told.end(), waiters_);
  while (!told.empty()) {
    Waiter& waiter = *told.front();
    cancel(waiter);
    waiter.on_signed_in(done);
  }
}

bool SignIn::take(const rpc::CallResult& result, std::string_view response) {
  authentication_off_ = result.status.code() == StatusCode::kFailedPrecondition;
  if (authentication_off_) {
    account_.set_token("");
    return true;
  }
  etcdserverpb::AuthenticateResponse answer;
  const bool parsed =
      answer.ParseFromArray(response.data(), static_cast<int>(response.size()));
  if (!result.status.ok() || !parsed || answer.token().empty()) {
    if (result.executed == rpc::Executed::kYes) {
      paused_until_ms_ = upstream_.executor().now_ms() + kPauseMs;
    }
    LOG_WARN_LIMITED(upstream_.logger(), "the members do not let the proxy sign in",
                     {"user", account_.name()}, {"error", result.status.message()});
    return false;
  }
  if (account_.token().empty()) {
    LOG_INFO(upstream_.logger(), "signed in to the cluster", {"user", account_.name()});
  }
  account_.set_token(answer.token());
  return true;
}

}  // namespace gatehouse::upstream
