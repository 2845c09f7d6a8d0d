// Process: runs a Node (node.h) on the operating system. It has the signals, the service manager,
// the real disk and backup target, and the settings that apply to a whole process.
#pragma once

#include "common/base/status.h"
#include "common/log/log.h"
#include "member/options/options.h"

namespace gatehouse::member {

struct Ended {
  Status status;   // why it could not serve, or could not go on
  int signal = 0;  // that ended it; 0: none
};

// Returns when the member has ended.
Ended run(const Options& options, const log::Logger& logger);

}  // namespace gatehouse::member
