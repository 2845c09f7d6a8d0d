#include "proxy/upstream/read_probe.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/fields.h"
#include "proxy/upstream/account.h"

namespace gatehouse::upstream {

std::string probe_request() {
  std::string request;
  codec::append_bytes_field(request, etcd::fields::RangeRequest::kKey, std::string_view("\0", 1));
  codec::append_bool_field(request, etcd::fields::RangeRequest::kCountOnly, true);
  return request;
}

bool shows_current(const Status& status) {
  return status.ok() || status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kUnauthenticated ||
         status.code() == StatusCode::kInvalidArgument;
}

void ReadProbe::send() {
  deferred_ = false;
  if (call_) return;
  if (!waiting()) waiting_since_ms_ = executor_.now_ms();
  rpc::CallOptions options;
  options.deadline_ms = executor_.now_ms() + kTimeoutMs;
  if (account_ != nullptr) account_->sign(options);  // members count and log refusals
  call_ = rpc::call_unary(member_, client::kRange.path, options, probe_request(),
                          [this](const rpc::CallResult& result, std::string_view) {
                            const std::unique_ptr<rpc::ClientCall> done = std::move(call_);
                            if (!shows_current(result.status)) return;
                            if (waited_ms() >= kInterruptionMs) resumed_us_ = executor_.now_us();
                            reset();
                            succeeded_ = true;
                          });
}

void ReadProbe::reset() {
  call_.reset();
  waiting_since_ms_.reset();
  deferred_ = false;
  succeeded_ = false;
  rounds_lost_ = 0;
}

void ReadProbe::end_round(bool any_succeeded) {
  if (any_succeeded && !succeeded_ && waiting()) ++rounds_lost_;
  succeeded_ = false;
}

}  // namespace gatehouse::upstream
