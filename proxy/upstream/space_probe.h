// SpaceProbe: finds out for the brake (quota/brake.h) how full one member's database is.
//
// It requests the member's status. etcd before 3.6 leaves the quota out of that, so it is then read
// from /metrics.
//
// Thread: the executor's.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/httpio/one_request.h"
#include "common/rpc/client.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

// The value of etcd_server_quota_backend_bytes on a page of metrics. It is negative if the member has
// no quota. Pure.
std::optional<int64_t> quota_in_metrics(std::string_view page);

class SpaceProbe {
 public:
  // All arguments outlive it.
  SpaceProbe(env::Executor& executor, const Options& options, const std::string& address,
             rpc::CallTarget& target)
      : executor_(executor), options_(options), address_(address), target_(target) {}

  // These two do nothing while their last call is in flight. `metadata` is that of a client's write.
  // Its credentials are used if the proxy has none.
  void send(const rpc::Metadata& metadata);
  // Grants a lease that is left to expire. Unlike any other write, that needs no key.
  void cause_commit(const rpc::Metadata& metadata);

 private:
  rpc::CallOptions call_options(const rpc::Metadata& metadata) const;
  void on_status(const Status& status, std::string_view response);
  void on_metrics(uint64_t member_id, const Result<httpio::Response>& response);

  env::Executor& executor_;
  const Options& options_;
  const std::string& address_;
  rpc::CallTarget& target_;
  std::unique_ptr<rpc::ClientCall> status_;
  std::unique_ptr<rpc::ClientCall> grant_;
  std::unique_ptr<httpio::OneRequest> metrics_;
};

}  // namespace gatehouse::upstream
