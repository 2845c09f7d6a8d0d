#include "member/autopilot/file_identity.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>

#include "common/env/file_error.h"

namespace gatehouse::autopilot {

Result<FileIdentity> identify_file(const std::string& path) {
  struct stat basic = {};
  if (::stat(path.c_str(), &basic) != 0) return env::file_error("stat", path, errno);
  FileIdentity identity{.inode = basic.st_ino};
  // Some container runtimes forbid statx.
  struct statx extended = {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &extended) == 0 &&
      (extended.stx_mask & STATX_BTIME) != 0) {
    identity.birth_ns = static_cast<uint64_t>(extended.stx_btime.tv_sec) * 1'000'000'000 +
                        extended.stx_btime.tv_nsec;
  }
  return identity;
}

// Inode numbers are the second choice: they are reused, and some filesystems assign them at mount.
bool is_same_file(const FileIdentity& a, const FileIdentity& b) {
  return a.birth_ns != 0 && b.birth_ns != 0 ? a.birth_ns == b.birth_ns : a.inode == b.inode;
}

}  // namespace gatehouse::autopilot
