#include "common/base/file_state.h"

#include <sys/stat.h>

namespace gatehouse {

FileState file_state(const std::string& path) {
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) return FileState();
  return {found.st_dev,  found.st_ino,
          found.st_size, int64_t{found.st_mtim.tv_sec} * 1'000'000'000 + found.st_mtim.tv_nsec,
          found.st_uid,  found.st_mode};
}

}  // namespace gatehouse
