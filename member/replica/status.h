// What a member says of itself: to clients by Maintenance.Status, to the other members at its peer
// port.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "member/alarm/alarm_store.h"
#include "member/backend/backend.h"
#include "member/membership/cluster.h"
#include "member/replica/progress.h"

namespace gatehouse::replica {

struct StatusFacts {
  const Progress& progress;
  const backend::Backend& backend;
  const membership::Cluster& cluster;
  const alarm::AlarmStore& alarms;
  uint64_t quota_bytes = 0;  // 0: none
  std::string_view version;  // of the server, "3.7.1"
  uint64_t now_ms = 0;       // Executor::now_ms()
};

// The fields of an etcdserverpb.StatusResponse after its header. Any thread.
std::string status_fields(const StatusFacts& facts);

}  // namespace gatehouse::replica
