#include "proxy/host/registration/remote_drain.h"

#include <utility>

#include "etcd/client/requests.h"
#include "proxy/host/declarations/heartbeats.h"

namespace gatehouse::agent {

RemoteDrain::RemoteDrain(env::Executor& executor, rpc::CallTarget& members, std::string key,
                         uint64_t poll_ms, std::function<void()> on_change)
    : key_(std::move(key)),
      poll_ms_(poll_ms),
      on_change_(std::move(on_change)),
      caller_(executor, members, /*timeout_ms=*/5000),
      timer_(executor, [this] { read(); }) {
  read();
}

void RemoteDrain::read() {
  timer_.cancel();
  etcdserverpb::TxnRequest request;
  client::then_get(request, key_);
  caller_.call(client::kTxn, request, [this](const Status& status, const auto& txn) {
    const bool denied = status.code() == StatusCode::kPermissionDenied;
    // Only a member's answer ends a drain.
    std::optional<std::string> reason = status.ok() ? std::nullopt : reason_;
    for (const auto& result : txn.responses()) {
      for (const mvccpb::KeyValue& pair : result.response_range().kvs()) {
        reason = pair.value().substr(0, kMaxReasonBytes);
      }
    }
    // Each denial is a line in the members' audit logs.
    constexpr uint64_t kPollsPerDenial = 12;
    if (reason || !status.ok()) timer_.arm(denied ? kPollsPerDenial * poll_ms_ : poll_ms_);
    if ((!status.ok() && !denied) || (denied == denied_ && reason == reason_)) return;
    denied_ = denied;
    reason_ = std::move(reason);
    on_change_();
  });
}

}  // namespace gatehouse::agent
