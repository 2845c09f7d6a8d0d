#include "member/autopilot/backup_room.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>

#include "member/autopilot/disk_guard.h"

namespace gatehouse::autopilot {
namespace {

// An overlay, a Btrfs subvolume or a ZFS dataset has a device number of its own, but reports the free
// space that it shares.
bool share_space(const std::string& first, const std::string& second) {
  struct stat one{};
  struct stat other{};
  if (::stat(first.c_str(), &one) != 0 || ::stat(second.c_str(), &other) != 0) return false;
  if (one.st_dev == other.st_dev) return true;
  constexpr uint64_t kWrittenMeanwhile = uint64_t{4} << 20;
  const auto [less, more] =
      std::minmax({measure_disk(first).free_bytes, measure_disk(second).free_bytes});
  return more - less <= kWrittenMeanwhile;
}

}  // namespace

Status check_backup_room(const std::vector<std::string>& directories, const std::string& target,
                         size_t bytes) {
  for (const std::string& directory : directories) {
    const DiskSpace space = measure_disk(directory);
    const uint64_t kept_bytes = 2 * space.reserve_bytes();
    if (space.assumed_free_bytes() >= kept_bytes + bytes) continue;
    if (!share_space(directory, target)) continue;
    return resource_exhausted(fmt::format(
        "--backup-to {} is on the file system of {}, whose last {} MiB are kept for the member. "
        "Free space there, or back up to another file system",
        target, directory, kept_bytes >> 20));
  }
  return {};
}

}  // namespace gatehouse::autopilot
