#include "proxy/upstream/call.h"

#include <algorithm>
#include <utility>

#include "etcd/errors.h"
#include "etcd/history_metadata.h"
#include "etcd/response_header.h"
#include "proxy/upstream/endpoint.h"

namespace gatehouse::upstream {
namespace {

// The server closed the connection in order before the call arrived, as nginx does after every
// 1,000 requests.
bool crossed_goaway(const rpc::CallResult& result) {
  return result.executed == rpc::Executed::kNo &&
         result.status.message().find("GOAWAY NO_ERROR") != std::string::npos;
}

}  // namespace

Call::Call(Upstream& upstream, Endpoint& first, std::string_view path, CallKind kind,
           bool for_leader, rpc::CallOptions options, rpc::ClientHandler& handler)
    : upstream_(upstream),
      path_(path),
      kind_(kind),
      for_leader_(for_leader),
      options_(std::move(options)),
      handler_(handler) {
  upstream_.retry_budget_.on_call();
  start_attempt(first);
}

Call::~Call() {
  if (attempt_) end_attempt(nullptr);
}

void Call::start_attempt(Endpoint& endpoint) {
  endpoint_ = &endpoint;
  endpoint_->on_call_started(*this);
  if (!kind_.stream) upstream_.lag_monitor_.schedule_round();
  started_us_ = upstream_.executor().now_us();
  // The member may have been restarted on other data, and the call would arrive before the probe.
  const ReportedHistory& reported = endpoint.history();
  const uint64_t expected =
      reported.current() ? upstream_.history_.id() : upstream_.history_.expected_id();
  if (expected == 0 || (reported.current() && reported.id() == expected)) {
    attempt_ = endpoint.connection().start(path_, options_, *this);
  } else {
    rpc::CallOptions checked = options_;
    checked.metadata.emplace_back(etcd::kExpectHistoryKey, etcd::history_id_text(expected));
    attempt_ = endpoint.connection().start(path_, checked, *this);
  }
  for (const std::string& message : sent_) attempt_->send(message);
  if (half_closed_) attempt_->half_close();
}

void Call::end_attempt(const rpc::CallResult* result) {
  attempt_.reset();
  const bool outlier = endpoint_->on_call_ended(*this, result);
  if (outlier) upstream_.on_outlier(*endpoint_, result->status);
  upstream_.on_attempt_ended();
}

std::optional<uint64_t> Call::waiting_since_us() const {
  if (!kind_.stream) return first_part_us_ ? progress_us_ : started_us_;
  return unanswered_ > 0 ? std::optional(progress_us_) : std::nullopt;
}

bool Call::movable() const {
  if (path_.starts_with("/etcdserverpb.Maintenance/")) return false;
  return !responding_ || (kind_.stream && !path_.ends_with("/RangeStream"));
}

void Call::move_away(const Status& why) {
  const rpc::CallResult result{why, {}, rpc::Executed::kMaybe};
  end_attempt(&result);
  // Outside the retry budget, which protects a failing cluster: another member is known to serve.
  if (!may_repeat(result) || !repeat()) handler_.on_finish(result);
}

void Call::send(std::string_view message) {
  if (kind_.stream && path_.ends_with("/LeaseKeepAlive") && unanswered_++ == 0) {
    progress_us_ = upstream_.executor().now_us();
    upstream_.lag_monitor_.schedule_round();
  }
  if (repeatable_) {
    sent_bytes_ += message.size();
    if (sent_bytes_ <= kMaxReplayBytes) {
      sent_.emplace_back(message);
    } else {
      answered();
    }
  }
  attempt_->send(message);
}

void Call::half_close() {
  half_closed_ = true;
  attempt_->half_close();
}

void Call::want_message() {
  if (std::exchange(paused_, false)) progress_us_ = upstream_.executor().now_us();
  attempt_->want_message();
}

void Call::answered() {
  repeatable_ = false;
  sent_.clear();
}

void Call::on_initial_metadata(const rpc::Metadata& metadata) {
  answered();
  handler_.on_initial_metadata(metadata);
}

void Call::on_message(std::string_view message) {
  // Members check the token of every call and keep-alive, but not when they send an event.
  if (!kind_.stream || path_.ends_with("/LeaseKeepAlive")) {
    upstream_.refresh_token(options_.metadata, *endpoint_);
  }
  answered();
  endpoint_->on_received();
  endpoint_->on_response();
  if (is_write()) endpoint_->on_written(etcd::header_revision(message));
  responding_ = true;
  if (unanswered_ > 0 && --unanswered_ > 0) progress_us_ = upstream_.executor().now_us();
  handler_.on_message(message);
}

// The call stays movable until the last part, so it is ended if its member hangs halfway.
void Call::on_part(std::string_view bytes, size_t remaining) {
  endpoint_->on_received();
  if (kind_.stream) return handler_.on_part(bytes, remaining);
  progress_us_ = upstream_.executor().now_us();
  if (!first_part_us_) first_part_us_ = progress_us_;
  paused_ = true;
  if (remaining == 0) {
    upstream_.refresh_token(options_.metadata, *endpoint_);
    endpoint_->on_response();
    responding_ = true;
  }
  handler_.on_part(bytes, remaining);
}

void Call::on_finish(const rpc::CallResult& result) {
  rpc::CallResult kept = result;  // it may belong to the attempt
  // Behind a load balancer, the end of a stream is all that shows that a member has restarted.
  if (kind_.stream && kind_.max_connection != kAnyConnection &&
      !etcd::errors::kNoLeader.matches(kept.status)) {
    endpoint_->drop_number();
    endpoint_->probe_soon();
  }
  end_attempt(&kept);
  // The client did not choose the learner, so its refusal is final only if there is no voter.
  if (etcd::errors::kNotForLearner.matches(kept.status) && other_endpoint_may_vote()) {
    kept.status = unavailable(kept.status.message());
    kept.executed = rpc::Executed::kNo;
  }
  // That is no sign of overload, so it needs no budget, and the same endpoint may serve it.
  if (crossed_goaway(kept) && may_repeat(kept)) {
    upstream_.metrics_.retries.add();
    if (repeat()) return;
    Endpoint* const again = upstream_.pick(kind_, for_leader_, {});
    return again != nullptr ? start_attempt(*again) : handler_.on_finish(kept);
  }
  if (!may_repeat(kept) || !spend_retry() || !repeat()) handler_.on_finish(kept);
}

bool Call::other_endpoint_may_vote() const {
  return std::ranges::any_of(upstream_.endpoints_, [this](const auto& other) {
    return other.get() != endpoint_ && other->rank() != Endpoint::Rank::kLearner;
  });
}

bool Call::repeat() {
  tried_.push_back(endpoint_);
  Endpoint* const next = upstream_.pick(kind_, for_leader_, tried_);
  if (next != nullptr) start_attempt(*next);
  return next != nullptr;
}

bool Call::may_repeat(const rpc::CallResult& result) const {
  if (result.status.code() != StatusCode::kUnavailable || !repeatable_) return false;
  if (result.executed != rpc::Executed::kNo && kind_.repeat == Repeat::kNever) return false;
  return tried_.size() + 1 < Upstream::kMaxAttempts;
}

bool Call::spend_retry() {
  if (!upstream_.retry_budget_.spend()) {
    upstream_.metrics_.retries_refused.add();
    return false;
  }
  upstream_.metrics_.retries.add();
  return true;
}

}  // namespace gatehouse::upstream
