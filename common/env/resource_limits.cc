#include "common/env/resource_limits.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>
#include <string_view>
#include <thread>
#include <vector>

#include "common/base/text_list.h"

namespace gatehouse::env {
namespace {

bool lists_controller(std::string_view list, std::string_view controller) {
  const std::vector<std::string_view> names = split_at(list, ',');
  return std::find(names.begin(), names.end(), controller) != names.end();
}

// The kernel writes "no limit" as "max", as -1, or as a number close to 2^63.
std::optional<uint64_t> parse_limit(std::string_view text) {
  uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  if (value == 0 || value >= uint64_t{1} << 62) return std::nullopt;
  return value;
}

std::optional<uint64_t> whole_cpus(std::string_view quota_text, std::string_view period_text) {
  const std::optional<uint64_t> quota = parse_limit(quota_text);
  const std::optional<uint64_t> period = parse_limit(period_text);
  if (!quota || !period) return std::nullopt;
  return (*quota + *period - 1) / *period;
}

void tighten(std::optional<uint64_t>& limit, std::optional<uint64_t> other) {
  if (other && (!limit || *other < *limit)) limit = other;
}

// mountinfo escapes spaces and backslashes in octal, and systemd's unit names have backslashes.
std::string unescape_mount_path(std::string_view text) {
  std::string path;
  while (!text.empty()) {
    uint8_t code = 0;
    const bool escaped = text.size() >= 4 && text[0] == '\\' &&
                         std::from_chars(&text[1], text.data() + 4, code, 8).ptr == text.data() + 4;
    path += escaped ? static_cast<char>(code) : text[0];
    text.remove_prefix(escaped ? 4 : 1);
  }
  return path;
}

// From lines of "ID:CONTROLLERS:PATH". The empty controller stands for cgroup v2.
std::string_view own_cgroup(std::string_view cgroups, std::string_view controller) {
  for (const std::string_view line : split_at(cgroups, '\n')) {
    const std::vector<std::string_view> fields = split_at(line, ':');
    if (fields.size() < 3) continue;
    if (fields[1] == controller || lists_controller(fields[1], controller)) {
      return line.substr(fields[0].size() + fields[1].size() + 2);
    }
  }
  return {};
}

// The directories of this process's cgroup and of its ancestors, each with a trailing slash.
std::vector<std::string> cgroup_directories(std::string_view cgroups, std::string_view mounts,
                                            std::string_view controller) {
  const std::string own = std::string(own_cgroup(cgroups, controller)) + "/";
  std::vector<std::string> directories;
  if (own.starts_with("/../")) return directories;  // outside of its cgroup namespace
  for (const std::string_view line : split_at(mounts, '\n')) {
    // ID PARENT DEVICE ROOT MOUNT-POINT OPTIONS [TAG...] - TYPE SOURCE SUPER-OPTIONS
    const std::vector<std::string_view> fields = split_at(line, ' ');
    if (fields.size() < 10) continue;
    if (fields[fields.size() - 3] != (controller.empty() ? "cgroup2" : "cgroup")) continue;
    if (!controller.empty() && !lists_controller(fields.back(), controller)) continue;
    // A container usually mounts only its own subtree.
    std::string root = unescape_mount_path(fields[3]);
    if (!root.ends_with('/')) root += '/';
    if (!own.starts_with(root)) continue;
    directories.push_back(unescape_mount_path(fields[4]) + "/");
    for (const std::string_view name : split_at(std::string_view(own).substr(root.size()), '/')) {
      if (!name.empty()) directories.push_back(directories.back() + std::string(name) + "/");
    }
  }
  return directories;
}

const CgroupLimits& own_cgroup_limits() {
  static const CgroupLimits kLimits = read_cgroup_limits([](const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
  });
  return kLimits;
}

}  // namespace

CgroupLimits read_cgroup_limits(const FileReader& read) {
  const std::string cgroups = read("/proc/self/cgroup");
  const std::string mounts = read("/proc/self/mountinfo");
  CgroupLimits limits;
  for (const std::string& directory : cgroup_directories(cgroups, mounts, "")) {
    const std::string bandwidth = read(directory + "cpu.max");
    const std::vector<std::string_view> fields = split_at(bandwidth, ' ');
    if (fields.size() == 2) tighten(limits.cpus, whole_cpus(fields[0], fields[1]));
    tighten(limits.memory_bytes, parse_limit(read(directory + "memory.max")));
    tighten(limits.memory_bytes, parse_limit(read(directory + "memory.high")));
  }
  for (const std::string& directory : cgroup_directories(cgroups, mounts, "cpu")) {
    tighten(limits.cpus, whole_cpus(read(directory + "cpu.cfs_quota_us"),
                                    read(directory + "cpu.cfs_period_us")));
  }
  for (const std::string& directory : cgroup_directories(cgroups, mounts, "memory")) {
    tighten(limits.memory_bytes, parse_limit(read(directory + "memory.limit_in_bytes")));
  }
  return limits;
}

size_t available_cpus() {
  cpu_set_t allowed{};
  // The call fails on a machine with more CPUs than the set has room for.
  const uint64_t visible = sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                               ? static_cast<unsigned>(CPU_COUNT(&allowed))
                               : std::max(1U, std::thread::hardware_concurrency());
  return std::min(visible, own_cgroup_limits().cpus.value_or(visible));
}

uint64_t available_memory_bytes() {
  const uint64_t physical =
      static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  static const uint64_t heap = [physical]() -> uint64_t {
    rlimit data{};
    return getrlimit(RLIMIT_DATA, &data) == 0 ? data.rlim_cur : physical;
  }();
  return std::min({physical, heap, own_cgroup_limits().memory_bytes.value_or(physical)});
}

}  // namespace gatehouse::env
