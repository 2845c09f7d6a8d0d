#include "etcd/usage/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <system_error>
#include <utility>

#include "common/base/file_state.h"
#include "common/base/mutex.h"
#include "common/base/thread_name.h"
#include "common/base/unique_fd.h"
#include "etcd/usage/audit_entry.h"

namespace gatehouse::usage {

class AuditLog::Writer {
 public:
  Writer(std::string path, log::Logger logger)
      : path_(std::move(path)), logger_(std::move(logger)) {}

  uint64_t dropped() const { return dropped_; }

  // Keeps the previous file if the new one cannot be opened.
  Status open_file() {
    // Without O_NONBLOCK, opening a FIFO that has no reader would hang.
    const int fd =
        is_standard_stream()
            ? ::fcntl(path_ == "stdout" ? STDOUT_FILENO : STDERR_FILENO, F_DUPFD_CLOEXEC, 0)
            : ::open(path_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
    if (fd < 0) return last_error("cannot open ");
    if (!is_standard_stream()) ::fcntl(fd, F_SETFL, O_APPEND);
    file_.reset(fd);
    torn_ = false;
    return Status();
  }

  void push(std::string_view line) {
    const MutexLock lock(mutex_);
    if (queue_.size() >= kMaxQueuedBytes) {
      ++dropped_;
      return;
    }
    if (queue_.empty()) changed_.notify_all();
    queue_ += line;
  }

  void run() {
    name_this_thread("audit-log");
    MutexLock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this]() REQUIRES(mutex_) { return closing_ || !queue_.empty(); });
      if (queue_.empty()) break;
      const std::string batch = std::exchange(queue_, {});
      lock.unlock();
      write_batch(batch);
      std::this_thread::sleep_for(kBatchInterval);
      lock.lock();
    }
    closed_ = true;
    changed_.notify_all();
  }

  // False if the thread is blocked.
  bool close() {
    MutexLock lock(mutex_);
    closing_ = true;
    changed_.notify_all();
    return changed_.wait_for(lock, kCloseTimeout, [this]() REQUIRES(mutex_) { return closed_; });
  }

 private:
  static constexpr std::chrono::milliseconds kBatchInterval{5};
  static constexpr std::chrono::seconds kCloseTimeout{2};

  bool is_standard_stream() const { return path_ == "stdout" || path_ == "stderr"; }

  Status last_error(const char* action) const {
    const std::string reason = std::system_category().message(errno);
    return invalid_argument("--audit-log: " + (action + path_) + ": " + reason);
  }

  bool was_rotated() const {
    struct stat current {};
    if (is_standard_stream() || ::fstat(file_.get(), &current) != 0) return false;
    const FileState named = file_state(path_);
    return named.device != current.st_dev || named.inode != current.st_ino;
  }

  bool was_deleted() const {
    struct stat current {};
    return ::fstat(file_.get(), &current) == 0 && current.st_nlink == 0;
  }

  void write_batch(std::string_view lines) {
    const Status reopened = was_rotated() ? open_file() : Status();
    const Status written = !reopened.ok() && was_deleted() ? reopened : append(lines);
    dropped_ += static_cast<uint64_t>(std::count(lines.begin(), lines.end(), '\n'));
    if (!written.ok()) {
      LOG_WARN_LIMITED(logger_, "dropping audit log lines", {"error", written.message()});
      return;
    }
    if (!reopened.ok()) {
      LOG_WARN_LIMITED(logger_, "still writing to the rotated audit log",
                       {"error", reopened.message()});
    }
    if (const uint64_t count = dropped_ - reported_; count > 0) {
      const std::string marker = dropped_line(count);
      if (std::string_view rest = marker; append(rest).ok()) reported_ += count;
    }
  }

  // Leaves in `lines` what was not written.
  Status append(std::string_view& lines) {
    if (torn_ && ::write(file_.get(), "\n", 1) != 1) return last_error("cannot write to ");
    torn_ = false;
    while (!lines.empty()) {
      const ssize_t written = ::write(file_.get(), lines.data(), lines.size());
      if (written < 0 && errno == EINTR) continue;
      if (written <= 0) return last_error("cannot write to ");
      torn_ = lines[static_cast<size_t>(written) - 1] != '\n';
      lines.remove_prefix(static_cast<size_t>(written));
    }
    return Status();
  }

  const std::string path_;
  const log::Logger logger_;
  UniqueFd file_;
  bool torn_ = false;      // the file ends within a line
  uint64_t reported_ = 0;  // dropped lines that the file mentions
  std::atomic<uint64_t> dropped_{0};
  Mutex mutex_;
  std::condition_variable changed_;
  std::string queue_ GUARDED_BY(mutex_);
  bool closing_ GUARDED_BY(mutex_) = false;
  bool closed_ GUARDED_BY(mutex_) = false;
};

Result<std::unique_ptr<AuditLog>> AuditLog::open(const AuditOptions& options,
                                                 metrics::Registry& registry,
                                                 const log::Logger& logger) {
  const auto writer = std::make_shared<Writer>(options.path, logger);
  registry.computed_counter("gatehouse_audit_dropped_lines_total",
                            "Audit log lines dropped because the file was blocked or failed.",
                            [writer] { return static_cast<double>(writer->dropped()); });
  if (options.path.empty()) return std::unique_ptr<AuditLog>();
  GATEHOUSE_RETURN_IF_ERROR(writer->open_file());
  return std::unique_ptr<AuditLog>(new AuditLog(writer, options.reads));
}

AuditLog::AuditLog(std::shared_ptr<Writer> writer, bool reads)
    : writer_(std::move(writer)), reads_(reads), thread_([writer = writer_] { writer->run(); }) {}

AuditLog::~AuditLog() { writer_->close() ? thread_.join() : thread_.detach(); }

void AuditLog::write(std::string_view line) { writer_->push(line); }

}  // namespace gatehouse::usage
