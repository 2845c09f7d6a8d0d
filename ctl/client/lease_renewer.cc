#include "ctl/client/lease_renewer.h"

#include <algorithm>

#include "ctl/client/rpc.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

constexpr std::chrono::milliseconds kRefusedRenewalPause{500};
constexpr std::chrono::seconds kShortestAttempt{1};

// The longest TTL that etcd grants is close to overflowing the clock.
std::chrono::milliseconds lease_duration(int64_t ttl_s) {
  return std::chrono::seconds(std::min<int64_t>(ttl_s, INT32_MAX));
}

}  // namespace

LeaseRenewer::LeaseRenewer(Client& client, int64_t lease, int64_t ttl_s)
    : client_(client), lease_(lease) {
  if (ttl_s > 0) expiry_ = Clock::now() + lease_duration(ttl_s);
}

Result<etcdserverpb::LeaseKeepAliveResponse> LeaseRenewer::next() {
  const Clock::time_point began = Clock::now();
  while (wait_until_due()) {
    etcdserverpb::LeaseKeepAliveResponse response;
    Status status = attempt(response);
    const Clock::time_point now = Clock::now();
    if (status.ok() && response.ttl() > 0) {
      expiry_ = now + lease_duration(response.ttl());
      due_ = now + lease_duration(response.ttl()) / 3;
      return response;
    }
    if (status.ok() || (expiry_ && now >= *expiry_)) return etcd::errors::kLeaseNotFound.status();
    if (!expiry_ && now - began > client_.options().command_timeout) return status;
    if (!wait_until_due()) break;
    if (client_.recover(status)) continue;
    if (!expiry_) return status;
    due_ = now + kRefusedRenewalPause;
  }
  return Status(StatusCode::kCanceled, "context canceled");
}

// Each attempt has its own stream, because a stream keeps the token that it was opened with.
Status LeaseRenewer::attempt(etcdserverpb::LeaseKeepAliveResponse& response) {
  const std::shared_ptr<Stream> stream =
      client_.open(rpc::kLeaseKeepAlive, true, attempt_deadline());
  {
    const std::lock_guard lock(mutex_);
    stream_ = stream;
    if (stopped_) stream->cancel();
  }
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease_);
  if (stream->write(request) && stream->read(&response)) return {};
  const Status status = stream->finish();
  return status.ok() ? unavailable("the server closed the keep-alive stream") : status;
}

Deadline LeaseRenewer::attempt_deadline() const {
  if (!expiry_) return std::nullopt;
  const Clock::time_point now = Clock::now();
  // A member that hangs must leave time to try another one.
  const int shares = client_.options().endpoints.size() > 1 ? 3 : 1;
  return now + std::max<Clock::duration>((*expiry_ - now) / shares, kShortestAttempt);
}

bool LeaseRenewer::wait_until_due() {
  std::unique_lock lock(mutex_);
  return !stopping_.wait_until(lock, due_, [this] { return stopped_; });
}

void LeaseRenewer::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  if (const std::shared_ptr<Stream> stream = stream_.lock()) stream->cancel();
  stopping_.notify_all();
}

}  // namespace gatehouse::ctl
