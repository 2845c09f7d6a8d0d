#include "proxy/upstream/prefix_copy.h"

#include <utility>

#include "common/base/prefix.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "proxy/upstream/account.h"

namespace gatehouse::upstream {

PrefixCopy::PrefixCopy(Upstream& upstream, std::string prefix, std::function<void()> on_change)
    : upstream_(upstream),
      prefix_(std::move(prefix)),
      on_change_(std::move(on_change)),
      retry_timer_(upstream.executor(), [this] { list(); }) {
  list();
}

void PrefixCopy::list() {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix_);
  request.set_range_end(prefix_end(prefix_));
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kListTimeoutMs;
  Target target(upstream_, {.repeat = Repeat::kUntilAnswered, .own = true});
  call_ = rpc::call_unary_typed<etcdserverpb::RangeResponse>(
      target, "/etcdserverpb.KV/Range", options, request,
      [this](const rpc::CallResult& result, const etcdserverpb::RangeResponse& range) {
        const bool denied = result.status.code() == StatusCode::kPermissionDenied ||
                            Account::is_about_token(result.status.message());
        if (denied && refusal_.ok()) {
          refusal_ = result.status.with_context("the proxy's --user may not read " + prefix_);
          on_change_();
        }
        if (!result.status.ok()) return begin_again(result.status.message());
        refusal_ = Status();
        upstream_.executor().destroy_later(std::move(call_));
        values_.clear();
        for (const mvccpb::KeyValue& pair : range.kvs()) {
          if (!pair.key().starts_with(prefix_)) continue;
          values_[pair.key().substr(prefix_.size())] = pair.value();
        }
        listed_ = true;
        watch(range.header().revision() + 1);
        on_change_();
      });
}

void PrefixCopy::watch(int64_t revision) {
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(prefix_);
  request.mutable_create_request()->set_range_end(prefix_end(prefix_));
  request.mutable_create_request()->set_start_revision(revision);
  rpc::CallOptions options;
  // Else a member that is cut off from the others would keep the watch, and stay silent.
  options.metadata.emplace_back("hasleader", "true");
  Target target(upstream_, {.stream = true,
                            .repeat = Repeat::kNever,
                            .own = true,
                            .max_connection = upstream_.last_connection()});
  call_ = target.start("/etcdserverpb.Watch/Watch", options, *this);
  call_->send(rpc::serialize_message(request));
}

void PrefixCopy::on_message(std::string_view message) {
  etcdserverpb::WatchResponse response;
  if (!rpc::parse_message(message, response).ok() || response.canceled()) {
    if (Account* account = upstream_.options().account) {
      account->on_refused(response.cancel_reason());
    }
    return begin_again("the watch was cancelled: " + response.cancel_reason());
  }
  call_->want_message();
  for (const mvccpb::Event& event : response.events()) {
    if (!event.kv().key().starts_with(prefix_)) continue;
    const std::string name = event.kv().key().substr(prefix_.size());
    if (event.type() == mvccpb::Event::DELETE) {
      values_.erase(name);
    } else {
      values_[name] = event.kv().value();
    }
  }
  if (!response.events().empty()) on_change_();
}

void PrefixCopy::on_finish(const rpc::CallResult& result) { begin_again(result.status.message()); }

void PrefixCopy::begin_again(const std::string& why) {
  LOG_WARN_LIMITED(upstream_.logger(), "failed to follow the keys below a prefix; will try again",
                   {"prefix", prefix_}, {"error", why});
  upstream_.executor().destroy_later(std::move(call_));  // this is one of its callbacks
  retry_timer_.arm(kRetryMs);
}

}  // namespace gatehouse::upstream
