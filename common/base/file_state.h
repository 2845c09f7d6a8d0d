// What a file looks like from outside, to see that it is another one now: a rename over a file, as
// editors, packages and Kubernetes do, is another inode.
#pragma once

#include <cstdint>
#include <string>

namespace gatehouse {

struct FileState {
  uint64_t device = 0;
  uint64_t inode = 0;
  int64_t size = -1;  // no file
  int64_t modified_ns = 0;
  // A file that was refused for its owner or mode is read again when those are mended.
  uint32_t owner = 0;
  uint32_t mode = 0;

  bool exists() const { return size >= 0; }
  friend bool operator==(const FileState&, const FileState&) = default;
};

FileState file_state(const std::string& path);

}  // namespace gatehouse
