// What a member reports about itself in Maintenance.Status. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/quota/databases.h"

namespace gatehouse::upstream {

// Active alarms of the cluster, whichever members they name.
struct Alarms {
  bool no_space = false;
  bool corrupt = false;
};

struct MemberStatus {
  uint64_t id = 0;
  uint64_t leader = 0;  // 0: it has none
  uint64_t term = 0;
  uint64_t applied_index = 0;
  int64_t revision = 0;
  std::string version;
  bool reliable_progress = false;  // see etcd/watch_progress.h
  bool learner = false;
  bool disk_stalled = false;  // only Gatehouse members report this
  bool corrupt = false;       // a CORRUPT alarm names this member
  Alarms alarms;
  quota::Report database;

  bool leads() const { return leader != 0 && leader == id; }
};

// Empty if `response` is not a StatusResponse.
std::optional<MemberStatus> read_member_status(std::string_view response);

}  // namespace gatehouse::upstream
