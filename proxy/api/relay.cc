#include "proxy/api/relay.h"

#include <utility>

#include "common/base/check.h"
#include "common/rpc/retry_pushback.h"
#include "etcd/client/methods.h"

namespace gatehouse::proxy::api {

Relay::Relay(rpc::ServerCall& client, std::unique_ptr<rpc::ClientCall> member, size_t size,
             std::optional<RangeCall> range)
    : client_(client),
      member_(std::move(member)),
      remaining_(size),
      range_(std::move(range)),
      backoff_(client.executor(), [this] { resume(); }) {}

void Relay::on_part(std::string_view bytes) {
  if (bytes.size() > remaining_) {
    return end(internal_error("gatehouse-proxy: the member's response is malformed"));
  }
  if (!bytes.empty()) {
    remaining_ -= bytes.size();
    if (range_) splicer_.on_sent(bytes, remaining_);
    client_.send_part(std::string(bytes), remaining_);
  }
  if (remaining_ == 0 || client_.can_send()) member_->want_message();
}

void Relay::on_part(std::string_view bytes, size_t remaining) {
  responding_ = true;
  if (!splicer_.skip_sent(bytes, remaining)) return end(failure_.status, failure_.trailing);
  on_part(bytes);
}

void Relay::on_can_send() {
  if (resume_due_) return resume();
  if (member_) member_->want_message();
}

void Relay::on_finish(const rpc::CallResult& result) {
  if (result.status.code() == StatusCode::kDeadlineExceeded && client_.deadline_ms()) {
    return member_.reset();  // the client's call has the same deadline, which ends it
  }
  if (remaining_ == 0) return end(result.status, result.trailing);
  // A refusal of the repeated request, such as "compacted", does not apply to the client's request.
  if (responding_) failure_ = result;
  if (!may_resume(result)) return end(failure_.status, failure_.trailing);
  member_.reset();
  backoff_.arm(attempts_++ * kBackoffStepMs);
}

bool Relay::may_resume(const rpc::CallResult& result) const {
  if (!range_ || attempts_ == kMaxResumeAttempts) return false;
  return responding_ || result.executed != rpc::Executed::kYes ||
         result.status.code() == StatusCode::kUnavailable;
}

void Relay::resume() {
  // A member would cancel the new response too if the client is not reading.
  resume_due_ = !client_.can_send();
  if (resume_due_) return;
  const std::optional<std::string> request = splicer_.restart(range_->request);
  if (!request) return end(failure_.status, failure_.trailing);
  responding_ = false;
  member_ =
      range_->upstream->start(client::kRange.path, {.repeat = upstream::Repeat::kUntilAnswered},
                              {.metadata = range_->metadata,
                               .deadline_ms = client_.deadline_ms(),
                               .wait_for_ready = !client_.in_process()},
                              *this);
  member_->send(*request);
  member_->half_close();
}

void Relay::end(const Status& status, const rpc::Metadata& trailing) {
  CHECK_MSG(remaining_ == 0 || !status.ok(), "a truncated message is an error");
  backoff_.cancel();
  resume_due_ = false;
  if (range_ && status.code() == StatusCode::kUnavailable && !client_.in_process()) {
    client_.finish(status, {{std::string(rpc::kRetryPushbackKey), "0"}});
  } else {
    client_.finish(status, trailing);
  }
  member_.reset();
}

}  // namespace gatehouse::proxy::api
