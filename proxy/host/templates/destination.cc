#include "proxy/host/templates/destination.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/file_state.h"
#include "common/base/unique_fd.h"
#include "common/env/disk_file_system.h"
#include "common/env/file_error.h"
#include "common/env/whole_file.h"

namespace gatehouse::templates {
namespace {

constexpr int kMaxLinks = 40;
constexpr mode_t kNewFileMode = 0640;
constexpr off_t kMaxReadBytes = off_t{1} << 30;

Status write_contents(int fd, const std::string& path, std::string_view text) {
  for (std::string_view rest = text; !rest.empty();) {
    const ssize_t written = ::write(fd, rest.data(), rest.size());
    if (written < 0 && errno != EINTR) return env::file_error("write", path, errno);
    if (written > 0) rest.remove_prefix(static_cast<size_t>(written));
  }
  const bool done = ::ftruncate(fd, static_cast<off_t>(text.size())) == 0 && ::fsync(fd) == 0;
  return done ? Status() : env::file_error("write", path, errno);
}

Result<std::string> read_without_following(const std::string& path, bool only_own) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  struct stat state {};
  if (!file.valid() || ::fstat(file.get(), &state) != 0)
    return env::file_error("open", path, errno);
  if (only_own && state.st_uid != ::geteuid()) {
    return invalid_argument(path + " belongs to another user");
  }
  if (state.st_size > kMaxReadBytes) return invalid_argument(path + " is larger than 1 GiB");
  std::string bytes(static_cast<size_t>(state.st_size), '\0');
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t count = ::read(file.get(), bytes.data() + done, bytes.size() - done);
    if (count < 0 && errno != EINTR) return env::file_error("read", path, errno);
    if (count == 0) bytes.resize(done);
    if (count > 0) done += static_cast<size_t>(count);
  }
  return bytes;
}

// A system call filter may deny fchown even if it would change nothing.
bool set_owner(int fd, uid_t owner, gid_t group) {
  struct stat state {};
  if (::fstat(fd, &state) == 0 && state.st_uid == owner && state.st_gid == group) return true;
  return ::fchown(fd, owner, group) == 0;
}

// With an ACL, the group bits of the mode are its mask: keeping only the mode would lock out the
// named users and let in the group.
constexpr char kAclAttribute[] = "system.posix_acl_access";

std::string read_acl(const std::string& path) {
  std::string acl(size_t{64} * 1024, '\0');
  const ssize_t size = ::lgetxattr(path.c_str(), kAclAttribute, acl.data(), acl.size());
  return acl.substr(0, size < 0 ? 0 : static_cast<size_t>(size));
}

}  // namespace

Status write_private_file(const std::string& path, const std::string& bytes) {
  GATEHOUSE_RETURN_IF_ERROR(env::write_new_file(path + ".tmp", bytes, 0600));
  return env::rename_durably(path + ".tmp", path);
}

Result<std::string> read_private_file(const std::string& path) {
  return read_without_following(path, /*only_own=*/true);
}

Result<Destination> Destination::find(const std::string& path, std::optional<uint32_t> mode,
                                      const std::optional<Destination>& before) {
  Destination found = before.value_or(Destination());
  bool exists = false;
  found.path_ = path;
  struct stat state {};
  for (int links = 0;; ++links) {
    exists = ::lstat(found.path_.c_str(), &state) == 0;
    if (!exists || !S_ISLNK(state.st_mode)) break;
    if (links == kMaxLinks) return env::file_error("open", path, ELOOP);
    if (state.st_uid != 0 && state.st_uid != ::geteuid()) {
      return invalid_argument(
          found.path_ + " is another user's symbolic link; name its target as the destination");
    }
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(found.path_, error);
    if (error) return env::file_error("readlink", found.path_, error.value());
    found.path_ = std::filesystem::path(found.path_).parent_path() / target;
  }
  if (exists) {
    if (!S_ISREG(state.st_mode)) return invalid_argument(found.path_ + " is not a regular file");
    found.mode_ = state.st_mode & 0777;
    found.acl_ = read_acl(found.path_);
    found.has_owner_ = true;
    found.owner_ = state.st_uid;
    found.group_ = state.st_gid;
  }
  if (mode) found.mode_ = mode;
  found.mode_declared_ = mode.has_value();
  return found;
}

bool Destination::holds(const std::string& text) const {
  const Result<env::WholeFile> file = env::read_whole_file(path_, text.size());
  return file.ok() && file->bytes == text && (file_state(path_).mode & 0777) == mode_;
}

std::string Destination::staged_path() const { return env::hidden_beside(path_, ".new"); }

Status Destination::stage(std::string text) {
  text_ = std::move(text);
  const std::string staged = staged_path();
  ::unlink(staged.c_str());
  const UniqueFd file(
      ::open(staged.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode_ ? 0600 : kNewFileMode));
  if (!file.valid()) return env::file_error("create", staged, errno);
  if (!mode_) {
    struct stat state {};
    if (::fstat(file.get(), &state) != 0) return env::file_error("stat", staged, errno);
    mode_ = state.st_mode & 0777;
  }
  owner_kept_ = !has_owner_ || set_owner(file.get(), owner_, group_);
  // An inherited mode was meant for the file's group, not for ours.
  const bool exposes = !owner_kept_ && !mode_declared_ && (*mode_ & S_IROTH) == 0;
  // ENOTSUP: the destination is bind-mounted from another file system and is overwritten in place.
  if (!exposes && !acl_.empty() &&
      ::fsetxattr(file.get(), kAclAttribute, acl_.data(), acl_.size(), 0) != 0 &&
      errno != ENOTSUP) {
    return env::file_error("set the ACL of", staged, errno);
  }
  if (!exposes && ::fchmod(file.get(), *mode_) != 0) return env::file_error("chmod", staged, errno);
  return write_contents(file.get(), staged, text_);
}

Status Destination::install() const {
  if (!owner_kept_) {
    // Taking the file over is harmless only if it changes nobody's right to read it, or if the
    // declaration says what the rights are.
    Status written = overwrite();
    if (written.ok()) return written;
    if (!mode_declared_ && (mode_.value_or(0) & S_IROTH) == 0) {
      return written.with_context(
          "cannot keep the file's owner; let the proxy's user write to it, or set mode");
    }
  }
  if (::rename(staged_path().c_str(), path_.c_str()) == 0) {
    return env::DiskFileSystem().sync_directory(std::filesystem::path(path_).parent_path());
  }
  return errno == EBUSY ? overwrite() : env::file_error("rename", path_, errno);
}

Status Destination::overwrite() const {
  const UniqueFd file(::open(path_.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (!file.valid()) return env::file_error("open", path_, errno);
  if (mode_ && (file_state(path_).mode & 0777) != *mode_ && ::fchmod(file.get(), *mode_) != 0) {
    return env::file_error("chmod", path_, errno);
  }
  GATEHOUSE_RETURN_IF_ERROR(write_contents(file.get(), path_, text_));
  discard();
  return Status();
}

void Destination::discard() const { ::unlink(staged_path().c_str()); }

std::string Destination::backup_path() const { return env::hidden_beside(path_, ".rollback"); }

// A backup is a line with the mode, followed by the text. It is empty if there was no file.
Status Destination::back_up() const {
  const FileState state = file_state(path_);
  if (!state.exists()) return write_private_file(backup_path(), "");
  const Result<std::string> text = read_without_following(path_, /*only_own=*/false);
  if (!text.ok()) return text.status();
  return write_private_file(backup_path(), std::to_string(state.mode & 0777) + '\n' + *text);
}

bool Destination::has_backup() const { return file_state(backup_path()).exists(); }

Status Destination::restore_backup() {
  if (!has_backup()) return Status();
  const Result<std::string> backup = read_private_file(backup_path());
  if (!backup.ok()) return backup.status();
  if (backup->empty()) {
    GATEHOUSE_RETURN_IF_ERROR(env::remove_durably(path_));
    return drop_backup();
  }
  const size_t end = backup->find('\n');
  const auto mode = ascii::parse_integer<uint32_t>(std::string_view(*backup).substr(0, end));
  if (!mode || end == std::string::npos) return invalid_argument(backup_path() + " is damaged");
  mode_ = *mode & 0777;
  if (std::string text = backup->substr(end + 1); !holds(text)) {
    GATEHOUSE_RETURN_IF_ERROR(stage(std::move(text)));
    GATEHOUSE_RETURN_IF_ERROR(install());
  }
  return drop_backup();
}

Status Destination::drop_backup() const { return env::remove_durably(backup_path()); }

}  // namespace gatehouse::templates
