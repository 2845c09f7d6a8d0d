#include "proxy/api/member_call.h"

#include <utility>

namespace gatehouse::proxy::api {

MemberCall::MemberCall(upstream::Upstream& upstream, std::string_view path, upstream::Repeat repeat,
                       rpc::CallOptions options, std::string_view request, Done done, Large large)
    : done_(std::move(done)),
      large_(std::move(large)),
      call_(upstream.start(path, {.repeat = repeat}, std::move(options), *this)) {
  call_->send(request);
  call_->half_close();
}

void MemberCall::on_message(std::string_view message) {
  if (relay_) return relay_->on_part(message);  // a second response: refused
  answer_.response = message;
  call_->want_message();
}

void MemberCall::on_part(std::string_view bytes, size_t remaining) {
  if (size_ == 0) {
    size_ = bytes.size() + remaining;
    large_({answer_.initial, {}, std::string(bytes)}, size_);
    if (!relay_) answer_.response.reserve(size_);
  }
  if (relay_) return relay_->on_part(bytes);
  answer_.response += bytes;
  call_->want_message();
}

void MemberCall::relay_to(rpc::ServerCall& client) {
  relay_ = std::make_unique<Relay>(client, std::move(call_), size_, std::move(range_));
}

void MemberCall::on_finish(const rpc::CallResult& result) {
  if (relay_) return relay_->on_finish(result);
  answer_.result = result;
  if (!result.status.ok()) answer_.response.clear();
  Answer answer = std::move(answer_);
  Done done = std::move(done_);
  done(answer);  // this may be gone then
}

}  // namespace gatehouse::proxy::api
