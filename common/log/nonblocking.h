// A logger for servers, which must keep running when an output does not: a pipe that nobody reads,
// a stopped terminal, a file on a hung disk.
#pragma once

#include "common/base/result.h"
#include "common/log/log.h"

namespace gatehouse::log {

// As create(), with a thread for each output. While an output keeps up, a line is written when the
// call returns. Otherwise up to 1 MiB is queued; further lines are dropped and counted in
// Logger::dropped_lines(). Fatal lines are always queued, and awaited for up to a second.
Result<Logger> create_nonblocking(const Options& options);

// Waits up to a second for each output's queue. For exits that do not destroy the logger.
void flush(const Logger& logger);

}  // namespace gatehouse::log
