#include "tests/bench/gatehouse_bench/cpu_time.h"

#include <sys/resource.h>

#include <cerrno>
#include <csignal>
#include <ctime>
#include <string>

namespace gatehouse::bench {
namespace {

uint64_t to_us(const timeval& time) {
  return static_cast<uint64_t>(time.tv_sec) * 1000000 + static_cast<uint64_t>(time.tv_usec);
}

Status not_running(pid_t pid) {
  return not_found("process " + std::to_string(pid) + " is not running");
}

}  // namespace

Result<uint64_t> process_cpu_us(pid_t pid) {
  clockid_t clock = 0;
  timespec used{};
  // Linux folds the id into that of the clock, where the largest would name another process.
  if (kill(pid, 0) != 0 && errno == ESRCH) return not_running(pid);
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0) {
    return not_running(pid);
  }
  return static_cast<uint64_t>(used.tv_sec) * 1000000 + static_cast<uint64_t>(used.tv_nsec) / 1000;
}

Result<uint64_t> process_cpu_us(const std::vector<pid_t>& pids) {
  uint64_t sum = 0;
  for (const pid_t pid : pids) {
    Result<uint64_t> one = process_cpu_us(pid);
    if (!one.ok()) return one;
    sum += *one;
  }
  return sum;
}

uint64_t own_cpu_us() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return to_us(usage.ru_utime) + to_us(usage.ru_stime);
}

}  // namespace gatehouse::bench
