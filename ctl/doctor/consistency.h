// The checks that doctor and migrate check have in common. They only read.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ctl/cli/findings.h"
#include "ctl/client/rpc.h"

namespace gatehouse::ctl {

struct HashSource {
  std::string name;
  Client* client = nullptr;  // of this member alone
  int64_t revision = 0;
};

// Compares the members' hashes at the lowest of their revisions. There is at least one member;
// `scope` describes them, as in "all members".
Finding compare_hashes(const std::vector<HashSource>& members, const std::string& about,
                       const std::string& scope);

// Needs a quorum.
void check_alarms(Client& client, std::vector<Finding>& findings);
// The same from a member's status, without a log entry.
void check_alarms(const etcdserverpb::StatusResponse& status, std::vector<Finding>& findings);

}  // namespace gatehouse::ctl
