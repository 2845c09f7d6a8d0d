// The log line "starting an etcd server", which scripts parse.
#pragma once

#include "common/log/log.h"
#include "member/options/options.h"

namespace gatehouse::member {

// Logs the versions and every option at level info, with secrets masked. Options that etcd logs as
// numbers, booleans or arrays have the same JSON type here; the others are strings.
void log_start_line(const log::Logger& logger, const Options& options);

}  // namespace gatehouse::member
