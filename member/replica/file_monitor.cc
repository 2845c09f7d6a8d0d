#include "member/replica/file_monitor.h"

#include <string>
#include <utility>

namespace gatehouse::replica {

namespace {

constexpr uint64_t kFileCheckIntervalMs = 1000;
// For writes in flight to finish, and for the other members to check their own files.
constexpr uint64_t kSettleAfterDeletionMs = 3000;

// An I/O error proves nothing; the writers report those.
bool is_deleted(env::FileSystem& files, const std::string& path) {
  const Result<bool> exists = files.exists(path);
  return exists.ok() && !*exists;
}

}  // namespace

FileMonitor::FileMonitor(env::Executor& executor, env::BackgroundPool& background,
                         Progress& progress, log::Logger logger)
    : executor_(executor),
      background_(background),
      progress_(progress),
      logger_(std::move(logger)) {}

FileMonitor::Action FileMonitor::tick(env::FileSystem& files, int64_t revision) {
  if (settled_revision_) return revision > *settled_revision_ ? Action::kExit : Action::kNone;
  if (executor_.now_ms() < next_ms_) return Action::kNone;
  if (!progress_.files_deleted) {
    check(files);
    return Action::kNone;
  }
  // A sole voter's revision advances only through its own writes, however slow they are.
  if (progress_.leads_alone || !progress_.caught_up()) return Action::kNone;
  settled_revision_ = revision;
  return Action::kStepDown;
}

void FileMonitor::check(env::FileSystem& files) {
  next_ms_ = Progress::kNever;
  const auto deleted = std::make_shared<bool>(false);
  background_.run(
      executor_,
      [&files, deleted, wal = progress_.log_directory,
       database = env::join_path(progress_.database_directory, "db")] {
        *deleted = is_deleted(files, wal) || is_deleted(files, database);
      },
      lifetime_.guard([this, deleted] {
        next_ms_ = executor_.now_ms() + (*deleted ? kSettleAfterDeletionMs : kFileCheckIntervalMs);
        if (!*deleted) return;
        progress_.files_deleted = true;
        LOG_ERROR(logger_, "refusing writes", {"error", progress_.files_deleted_error().message()});
      }));
}

}  // namespace gatehouse::replica
