// The CPU time processes have used.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

#include "common/base/result.h"

namespace gatehouse::bench {

// User and system time of the process and its threads, in microseconds. NotFound names
// a process that is not there.
Result<uint64_t> process_cpu_us(pid_t pid);
Result<uint64_t> process_cpu_us(const std::vector<pid_t>& pids);  // their sum

// What this process has used itself: to see when the tool is what limits.
uint64_t own_cpu_us();

}  // namespace gatehouse::bench
