// The CPUs and memory that this process may use. Defaults for thread pools and memory budgets
// derive from these, so that a program fits its container rather than the host.
//
// Thread: any. The cgroup limits are read once, by the first call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace gatehouse::env {

// The smaller of the calling thread's CPU affinity and the cgroup's CPU quota. At least 1.
size_t available_cpus();

// The smaller of the physical memory and the cgroup's memory limit.
uint64_t available_memory_bytes();

// The tightest limits of a cgroup and its visible ancestors. Absent means unlimited.
struct CgroupLimits {
  std::optional<uint64_t> cpus;  // the quota, rounded up to whole CPUs
  std::optional<uint64_t> memory_bytes;
};

// Returns the contents of a file, or "" if it cannot be read.
using FileReader = std::function<std::string(const std::string& path)>;

// Reads this process's limits from /proc/self and the mounted cgroup v1 and v2 hierarchies.
// Missing and malformed files set no limit.
CgroupLimits read_cgroup_limits(const FileReader& read);

}  // namespace gatehouse::env
