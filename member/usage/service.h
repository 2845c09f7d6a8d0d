// A member's side of proto/usage.proto.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "etcd/usage/recorder.h"
#include "member/api/context.h"
#include "member/usage/cluster_traffic.h"

namespace gatehouse::usage {

// What the event loops of a member share. Outlives them and their background work.
struct MemberUsage {
  Meter meter;
  std::unique_ptr<AuditLog> audit;  // null if it is off
  // ClusterTraffic::collect() from any thread. The callback may run on another one.
  std::function<void(std::string, ClusterTraffic::Done)> collect;
  std::atomic<int> disk_scans{0};
};

// `callers` outlives the recorder.
Recorder::Options recorder_options(const MemberUsage& shared, const api::Callers& callers);

// Adds the methods, for root only, to the server of one loop. Neither needs a quorum.
void add_member_service(rpc::Server& server, api::Context& context, MemberUsage& shared);

}  // namespace gatehouse::usage
