#include "proxy/upstream/held_call.h"

#include <algorithm>
#include <utility>

namespace gatehouse::upstream {

HeldCall::HeldCall(Upstream& upstream, std::string_view path, CallKind kind,
                   rpc::CallOptions options, rpc::ClientHandler& handler)
    : upstream_(upstream),
      entry_(upstream.held_.insert(upstream.held_.end(), this)),
      path_(path),
      kind_(kind),
      options_(std::move(options)),
      handler_(handler) {
  const uint64_t now_ms = upstream_.executor().now_ms();
  if (options_.deadline_ms) timer_.arm(std::max(*options_.deadline_ms, now_ms) - now_ms);
}

HeldCall::~HeldCall() { upstream_.held_.erase(entry_); }

void HeldCall::release() {
  if (!call_) timer_.arm(0);
}

void HeldCall::send(std::string_view message) {
  if (call_) return call_->send(message);
  messages_.emplace_back(message);
  bytes_ += sizeof(std::string) + message.size();
}

void HeldCall::half_close() {
  half_closed_ = true;
  if (call_) call_->half_close();
}

void HeldCall::want_message() {
  if (call_) call_->want_message();
}

void HeldCall::start() {
  const bool was_full = !can_send();
  call_ = upstream_.dispatch(path_, kind_, std::move(options_), handler_);
  for (const std::string& message : std::exchange(messages_, {})) call_->send(message);
  if (half_closed_) return call_->half_close();
  if (was_full && call_->can_send()) handler_.on_can_send();  // may destroy this
}

}  // namespace gatehouse::upstream
