#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "common/base/ascii.h"
#include "common/base/text_list.h"
#include "common/env/whole_file.h"
#include "ctl/cli/invocation.h"
#include "ctl/cli/progress.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

Exit interrupted(std::string message) { return {kExitInterrupted, std::move(message)}; }

std::string error_text() {
  std::string text = std::strerror(errno);
  text[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(text[0])));
  return text;
}

// The descriptor that a path such as /dev/stdout or /dev/fd/3 stands for.
std::optional<int> descriptor_named_by(std::filesystem::path path) {
  constexpr int kMaxLinks = 40;
  std::error_code error;
  for (int links = 0; links < kMaxLinks && !error; ++links) {
    const std::filesystem::path directory = path.parent_path();
    if (directory == "/proc/self/fd" ||
        std::filesystem::equivalent(directory, "/proc/self/fd", error)) {
      return ascii::parse_integer<int>(path.filename().string());
    }
    path = directory / std::filesystem::read_symlink(path, error);
  }
  return std::nullopt;
}

// A regular file is written as <name>.part and renamed when it is complete and durable. A pipe, a
// device or an inherited descriptor is written directly.
class SnapshotOutput {
 public:
  explicit SnapshotOutput(std::string name) : name_(std::move(name)), part_(name_) {}
  ~SnapshotOutput() {
    if (fd_ < 0) return;
    if (!direct()) unlink(part_.c_str());
    close(fd_);
  }
  SnapshotOutput(const SnapshotOutput&) = delete;
  SnapshotOutput& operator=(const SnapshotOutput&) = delete;

  bool direct() const { return part_ == name_; }

  // Whether a message would become part of the snapshot. Valid between open() and finish().
  bool is_stderr() const {
    struct stat own {};
    struct stat messages {};
    return fstat(fd_, &own) == 0 && fstat(STDERR_FILENO, &messages) == 0 &&
           own.st_dev == messages.st_dev && own.st_ino == messages.st_ino;
  }

  Exit open() {
    struct stat found {};
    if (const std::optional<int> descriptor = descriptor_named_by(name_)) {
      // This process's own descriptors have FD_CLOEXEC.
      if (fcntl(*descriptor, F_GETFD) != 0) return interrupted(name_ + " is not open");
      fd_ = fcntl(*descriptor, F_DUPFD_CLOEXEC, 0);
    } else if (stat(name_.c_str(), &found) != 0 || S_ISREG(found.st_mode)) {
      part_ += ".part";
      CTL_RETURN_IF_FAILED(open_part());
    } else if (S_ISDIR(found.st_mode)) {
      return interrupted(name_ + " is a directory; name a file in it");
    } else if (S_ISFIFO(found.st_mode) || S_ISCHR(found.st_mode)) {
      const Waiting waiting("waiting for a reader of " + name_);
      fd_ = ::open(name_.c_str(), O_WRONLY | O_NOCTTY | O_CLOEXEC);
    } else {
      return interrupted(name_ + " is a block device or a socket; name a file or a pipe");
    }
    if (fd_ >= 0 && isatty(fd_) != 0)
      return interrupted(name_ + " is a terminal; redirect it to a file or a pipe");
    if (fd_ >= 0) return {};
    return interrupted("could not open " + part_ + " (open " + part_ + ": " + error_text() + ")");
  }
  Exit write(std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t written = ::write(fd_, bytes.data(), bytes.size());
      if (written < 0 && errno == EINTR) continue;
      if (written < 0 && errno == EAGAIN) {
        pollfd writable{fd_, POLLOUT, 0};
        poll(&writable, 1, -1);
        continue;
      }
      if (written < 0) return interrupted("write " + part_ + ": " + error_text());
      bytes.remove_prefix(static_cast<size_t>(written));
    }
    return {};
  }
  Exit finish() {
    if (fsync(fd_) != 0 && !(direct() && errno == EINVAL))
      return interrupted("fsync " + part_ + ": " + error_text());
    Exit result = direct() ? Exit() : rename_part();
    close(fd_);
    fd_ = -1;
    return result;
  }

 private:
  Exit rename_part() const {
    const Status status = env::rename_durably(part_, name_);
    if (status.ok()) return {};
    if (!has_name(name_))
      return interrupted("could not rename " + part_ + " to " + name_ + " (" + status.message() +
                         ")");
    // A write-only directory cannot be synced, nor can those of some network file systems.
    std::fprintf(stderr, "Warning: a power failure may still lose the snapshot: %s\n",
                 status.message().c_str());
    return {};
  }

  bool has_name(const std::string& path) const {
    struct stat opened {};
    struct stat named {};
    return fstat(fd_, &opened) == 0 && stat(path.c_str(), &named) == 0 &&
           opened.st_ino == named.st_ino;
  }

  // The lock is held until the file is renamed or removed. Leaves fd_ negative if open() fails.
  Exit open_part() {
    fd_ = ::open(part_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd_ < 0) return {};
    const bool busy = flock(fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    // The previous holder may have renamed the file since it was opened.
    struct stat opened {};
    if (busy || fstat(fd_, &opened) != 0 || !has_name(part_)) {
      close(fd_);
      fd_ = -1;
      return interrupted("another snapshot save is writing " + part_ +
                         "; wait for it or choose another name");
    }
    if (opened.st_size == 0 || ftruncate(fd_, 0) == 0) return {};
    return interrupted("truncate " + part_ + ": " + error_text());
  }

  const std::string name_;
  std::string part_;  // the path that is written
  int fd_ = -1;
};

}  // namespace

Exit run_snapshot_save(Invocation& in) {
  if (in.words.size() != 1) return bad_arguments("snapshot save expects one argument <filename>");
  CTL_RETURN_IF_FAILED(in.connect());
  const std::vector<std::string>& endpoints = in.client().options().endpoints;
  if (endpoints.size() != 1) {
    return interrupted("snapshot must be requested to one selected node, not multiple [" +
                       join_with(endpoints, " ") + "]");
  }
  SnapshotOutput file(in.words[0]);
  CTL_RETURN_IF_FAILED(file.open());
  const Wait wait = in.flags.given("command-timeout") ? Wait::kCommandTimeout : Wait::kForever;
  const auto stream = in.client().open(rpc::kSnapshot, false, wait);
  stream->write(pb::SnapshotRequest());
  stream->writes_done();
  ProgressBar bar("snapshot", 0, "bytes");
  pb::SnapshotResponse piece;
  std::string version;
  uint64_t bytes = 0;
  while (stream->read(&piece)) {
    CTL_RETURN_IF_FAILED(file.write(piece.blob()));
    bytes += piece.blob().size();
    bar.set_total(bytes + piece.remaining_bytes());
    bar.set(bytes);
    if (version.empty()) version = piece.version();
  }
  const Status status = stream->finish();
  if (!status.ok()) return failed(status, kExitInterrupted);
  // A database is whole pages; its SHA-256 comes behind them.
  if (bytes % 512 != 32) {
    return interrupted("sha256 checksum not found [bytes: " + std::to_string(bytes) + "]");
  }
  const bool silent = file.is_stderr();
  CTL_RETURN_IF_FAILED(file.finish());
  if (silent) return {};
  std::string report = "Snapshot saved at " + in.words[0] + "\n";
  if (!version.empty()) report += "Server version " + version + "\n";
  if (file.direct()) {
    std::fputs(report.c_str(), stderr);
  } else {
    in.out.write(report);
  }
  return {};
}

}  // namespace gatehouse::ctl
