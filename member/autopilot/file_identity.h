// FileIdentity: what distinguishes a file from its copies. It survives renames, chown, reboots and
// remounts, so it includes neither the device number nor the change time.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/result.h"

namespace gatehouse::autopilot {

struct FileIdentity {
  uint64_t inode = 0;
  uint64_t birth_ns = 0;  // 0: the filesystem does not report it
};

// Blocks.
Result<FileIdentity> identify_file(const std::string& path);

bool is_same_file(const FileIdentity& a, const FileIdentity& b);

}  // namespace gatehouse::autopilot
