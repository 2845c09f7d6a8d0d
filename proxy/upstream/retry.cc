#include "proxy/upstream/retry.h"

#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/errors.h"
#include "etcd/watch_messages.h"

namespace gatehouse::upstream {
namespace {

bool is_safe_to_repeat(const rpc::CallResult& result, const RetryFacts& facts) {
  if (result.status.code() != StatusCode::kUnavailable) return false;
  if (!facts.replayable || facts.headers_passed) return false;
  return result.executed == rpc::Executed::kNo || facts.idempotent;
}

// etcd can refuse a simple token that another member has just issued. A client of that one member
// would not notice.
bool may_try_token_elsewhere(const RetryFacts& facts) {
  return facts.replayable && facts.simple_etcd_token;
}

Retry retry_for(const rpc::CallResult& result, const RetryFacts& facts) {
  if (etcd::is_invalid_token(result.status.message())) {
    return may_try_token_elsewhere(facts) ? Retry::kAtUsableMember : Retry::kNone;
  }
  if (!is_safe_to_repeat(result, facts) || !facts.attempts_left) return Retry::kNone;
  // Neither of these is a sign of overload, and a direct client would not have noticed them.
  if (result.crossed_goaway) return Retry::kAnywhere;
  if (result.executed == rpc::Executed::kNo && facts.endpoint_was_absent) return Retry::kElsewhere;
  return Retry::kWithinBudget;
}

}  // namespace

RetryDecision decide_retry(rpc::CallResult result, const RetryFacts& facts) {
  // The client did not choose the learner, so its refusal is final only if there is no voter.
  if (etcd::errors::kNotForLearner.matches(result.status) && facts.other_may_vote) {
    result.status = unavailable(result.status.message());
    result.executed = rpc::Executed::kNo;
  }
  const bool may_hold = is_safe_to_repeat(result, facts);
  const Retry retry = retry_for(result, facts);
  return {std::move(result), may_hold, retry};
}

queue::Ending ending_of(const rpc::CallResult* result, bool complete) {
  if (complete) return queue::Ending::kAnswered;
  if (result == nullptr) return queue::Ending::kAbandoned;
  // A quick refusal would pass for a short delay, although the member is overloaded.
  if (result->executed == rpc::Executed::kNo ||
      etcd::errors::kTooManyRequests.matches(result->status)) {
    return queue::Ending::kOther;
  }
  // A member that reports a timeout has not dropped the work either.
  if (result->status.code() == StatusCode::kDeadlineExceeded ||
      etcd::errors::kTimedOut.matches(result->status)) {
    return queue::Ending::kAbandoned;
  }
  if (result->executed != rpc::Executed::kYes) return queue::Ending::kOther;
  return result->status.ok() ? queue::Ending::kAnswered : queue::Ending::kFailed;
}

bool should_retry_watch(std::string_view response, const RetryFacts& facts) {
  return may_try_token_elsewhere(facts) &&
         etcd::is_auth_error(etcd::parse_watch_response(response).cancel_reason);
}

}  // namespace gatehouse::upstream
