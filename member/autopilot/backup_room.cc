#include "member/autopilot/backup_room.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include "member/autopilot/disk_guard.h"

namespace gatehouse::autopilot {
namespace {

bool share_file_system(const std::string& first, const std::string& second) {
  struct stat one{};
  struct stat other{};
  return ::stat(first.c_str(), &one) == 0 && ::stat(second.c_str(), &other) == 0 &&
         one.st_dev == other.st_dev;
}

}  // namespace

Status check_backup_room(const std::vector<std::string>& directories, const std::string& target,
                         size_t bytes) {
  for (const std::string& directory : directories) {
    if (!share_file_system(directory, target)) continue;
    const DiskSpace space = measure_disk(directory);
    const uint64_t kept_bytes = 2 * space.reserve_bytes();
    if (space.assumed_free_bytes() >= kept_bytes + bytes) continue;
    return resource_exhausted(fmt::format(
        "--backup-to {} is on the file system of {}, whose last {} MiB are kept for the member. "
        "Free space there, or back up to another file system",
        target, directory, kept_bytes >> 20));
  }
  return {};
}

}  // namespace gatehouse::autopilot
