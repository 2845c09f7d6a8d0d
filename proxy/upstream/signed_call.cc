#include "proxy/upstream/signed_call.h"

#include <algorithm>
#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/watch_messages.h"

namespace gatehouse::upstream {

SignedCall::SignedCall(Upstream& upstream, Signer& signer, std::string user, std::string_view path,
                       CallKind kind, rpc::CallOptions options, rpc::ClientHandler& handler)
    : upstream_(upstream),
      signer_(signer),
      user_(std::move(user)),
      path_(path),
      kind_(kind),
      options_(std::move(options)),
      handler_(handler) {
  identity::Voucher::remove_tickets(options_.metadata);
  start_attempt();
}

void SignedCall::start_attempt() {
  std::string token = signer_.voucher.token_for(user_);
  repeats_of_token_ = token == token_ ? repeats_of_token_ + 1 : 0;
  token_ = std::move(token);
  rpc::CallOptions options = options_;
  options.metadata.emplace_back("token", token_);
  attempt_ = upstream_.start(path_, kind_, std::move(options), *this);
}

void SignedCall::send(std::string_view message) {
  if (attempt_ && sent_bytes_ >= kSendWindow) commit();
  if (!committed_) {
    sent_.emplace_back(message);
    sent_bytes_ += sizeof(std::string) + message.size();
  }
  if (attempt_) attempt_->send(message);
}

void SignedCall::half_close() {
  half_closed_ = true;
  if (attempt_) attempt_->half_close();
}

void SignedCall::want_message() {
  if (attempt_) attempt_->want_message();
}

void SignedCall::commit() {
  committed_ = true;
  sent_.clear();
}

void SignedCall::on_initial_metadata(const rpc::Metadata& metadata) {
  if (!std::exchange(metadata_delivered_, true)) handler_.on_initial_metadata(metadata);
}

void SignedCall::on_message(std::string_view message) {
  if (!committed_ && path_ == client::kWatch.path) {
    const std::string_view reason = etcd::parse_watch_response(message).cancel_reason;
    if (should_repeat(reason, etcd::is_auth_error(reason))) return update_and_repeat();
  }
  commit();
  handler_.on_message(message);
}

void SignedCall::on_part(std::string_view bytes, size_t remaining) {
  commit();
  handler_.on_part(bytes, remaining);
}

void SignedCall::on_finish(const rpc::CallResult& result) {
  // Members refuse Observe by ending it without an error.
  const bool ambiguous = result.status.ok() && path_ == "/v3electionpb.Election/Observe";
  if (should_repeat(result.status.message(), ambiguous)) return update_and_repeat();
  handler_.on_finish(result);
}

bool SignedCall::should_repeat(std::string_view refusal, bool ambiguous) const {
  if (committed_) return false;
  if (etcd::is_old_auth_revision(refusal)) return repeats_of_token_ < kMaxRepeatsOfToken;
  return ambiguous && repeats_of_token_ == 0;
}

void SignedCall::update_and_repeat() {
  attempt_.reset();
  // If the update outlasts the deadline, the attempt that starts then reports it.
  if (options_.deadline_ms) repeat_timer_.arm(time_left_ms());
  signer_.revision.update(
      update_.guard([this] { repeat_timer_.arm(std::min(backoff_ms_, time_left_ms())); }));
}

void SignedCall::repeat() {
  update_.cancel();
  backoff_ms_ = std::min(backoff_ms_ + kBackoffStepMs, kMaxBackoffMs);
  start_attempt();
  for (const std::string& message : sent_) attempt_->send(message);
  if (half_closed_) return attempt_->half_close();
  if (attempt_->can_send()) handler_.on_can_send();  // may destroy this
}

uint64_t SignedCall::time_left_ms() const {
  const uint64_t now_ms = upstream_.executor().now_ms();
  return std::max(options_.deadline_ms.value_or(UINT64_MAX), now_ms) - now_ms;
}

}  // namespace gatehouse::upstream
