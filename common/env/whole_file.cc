#include "common/env/whole_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "common/base/unique_fd.h"
#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"
#include "common/env/replace_file.h"

namespace gatehouse::env {
namespace {

// Where the last part of the path begins.
size_t name_offset(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? 0 : slash + 1;
}

Result<WholeFile> read_opened(int fd, const std::string& path, size_t max_bytes) {
  struct stat state {};
  if (::fstat(fd, &state) != 0) return file_error("stat", path, errno);
  WholeFile file;
  file.only_root_writes = state.st_uid == 0 && (state.st_mode & (S_IWGRP | S_IWOTH)) == 0;
  char piece[16 * 1024];
  while (file.bytes.size() <= max_bytes) {
    const ssize_t got = ::read(fd, piece, sizeof(piece));
    if (got == 0) return file;
    if (got < 0 && errno != EINTR) return file_error("read", path, errno);
    if (got > 0) file.bytes.append(piece, static_cast<size_t>(got));
  }
  return invalid_argument(path + " is larger than " + std::to_string(max_bytes) + " bytes");
}

Status fill_opened(int fd, const std::string& path, std::string_view bytes, uint32_t mode) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return file_error("write", path, errno);
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  if (::fchmod(fd, mode) != 0) return file_error("chmod", path, errno);
  return ::fsync(fd) == 0 ? Status() : file_error("fsync", path, errno);
}

}  // namespace

Result<WholeFile> read_whole_file(const std::string& path, size_t max_bytes) {
  // O_NONBLOCK: opening a FIFO would wait for its writer.
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file.valid()) return file_error("open", path, errno);
  return read_opened(file.get(), path, max_bytes);
}

Status write_new_file(const std::string& path, std::string_view bytes, uint32_t mode) {
  ::unlink(path.c_str());
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return file_error("create", path, errno);
  Status status = fill_opened(fd, path, bytes, mode);
  ::close(fd);
  if (!status.ok()) ::unlink(path.c_str());
  return status;
}

Status rename_durably(const std::string& from, const std::string& to) {
  DiskFileSystem files;
  return rename_durably(files, from, to);
}

Status remove_durably(const std::string& path) {
  if (::unlink(path.c_str()) == 0) return DiskFileSystem().sync_directory(parent_directory(path));
  return errno == ENOENT ? Status() : file_error("remove", path, errno);
}

std::string hidden_beside(const std::string& path, std::string_view suffix) {
  return std::string(path).insert(name_offset(path), ".").append(suffix);
}

}  // namespace gatehouse::env
