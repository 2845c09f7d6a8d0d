// PeerStatuses: what the other members say of themselves, for an operator who looks at one of them.
// Members of ours are asked at their peer URLs (/members/status), where all members reach each
// other; those of etcd, which have no such path there, at their client URLs.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/executor.h"
#include "etcd/transcode/transcoder.h"
#include "member/membership/cluster.h"
#include "member/transport/fan_out.h"

namespace gatehouse::member {

struct PeerStatus {
  uint64_t member = 0;
  // An etcdserverpb.StatusResponse, or why there is none.
  Result<std::string> response;
};

class PeerStatuses {
 public:
  // All outlive it. Destroying it cancels the callbacks.
  PeerStatuses(env::Executor& executor, transport::ConnectionPool& pool,
               const membership::Cluster& cluster);

  // Of all other members, in the order of their ids; `done` from a later turn, after about two
  // seconds at most. With `any_id`, a member that has replaced another at its URL answers for it.
  using Done = std::function<void(std::vector<PeerStatus>)>;
  void ask(Done done, bool any_id = false);

 private:
  const membership::Cluster& cluster_;
  const transcode::Transcoder transcoder_;
  transport::FanOut fan_out_;
};

}  // namespace gatehouse::member
