// Renews one lease across member restarts, leader changes and token expiry.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include "ctl/client/rpc.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class LeaseRenewer {
 public:
  // `ttl_s` is the TTL of a lease that was just granted, or 0 if it is unknown.
  LeaseRenewer(Client& client, int64_t lease, int64_t ttl_s = 0);

  // Blocks until the next renewal: at once the first time, then every third of the TTL. Returns
  // NotFound if the lease is gone or no renewal succeeded for a whole TTL, and Canceled after
  // stop(). Other errors are returned only while the TTL is unknown. One thread.
  Result<etcdserverpb::LeaseKeepAliveResponse> next();

  void stop();  // any thread

 private:
  using Clock = std::chrono::steady_clock;

  Status attempt(etcdserverpb::LeaseKeepAliveResponse& response);
  Deadline attempt_deadline() const;
  bool wait_until_due();  // false after stop()

  Client& client_;
  const int64_t lease_;
  Clock::time_point due_ = Clock::now();
  Deadline expiry_;

  std::mutex mutex_;  // guards the following
  std::condition_variable stopping_;
  bool stopped_ = false;
  std::weak_ptr<Stream> stream_;
};

}  // namespace gatehouse::ctl
