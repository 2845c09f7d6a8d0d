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

bool lost_segment(const std::vector<wal::SegmentName>& before,
                  const std::vector<wal::SegmentName>& now, uint64_t snapshot_index) {
  if (now.empty() || (!before.empty() && now.back().sequence < before.back().sequence)) return true;
  for (size_t i = now.size() - 1; now[i].first_index > snapshot_index; --i) {
    if (i == 0) return !before.empty() && before.front().sequence < now.front().sequence;
    if (now[i - 1].sequence + 1 != now[i].sequence) return true;
  }
  return false;
}

FileMonitor::FileMonitor(env::Executor& executor, env::BackgroundPool& background,
                         Progress& progress, log::Logger logger)
    : executor_(executor),
      background_(background),
      progress_(progress),
      logger_(std::move(logger)) {}

FileMonitor::Action FileMonitor::tick(env::FileSystem& files, const FileNumber& file_number,
                                      int64_t revision, uint64_t snapshot_index) {
  // The index is read after the listing, so it accounts for every segment that was purged.
  const bool judged = listing_.has_value();
  if (listing_) judge(*std::exchange(listing_, std::nullopt), snapshot_index);
  if (executor_.now_ms() >= next_ms_) check(files, file_number);
  if (!progress_.files_deleted || executor_.now_ms() < settled_ms_) return Action::kNone;
  if (settled_revision_) {
    // A peer may have seen its files return first, so only a later listing counts.
    const bool exits = judged && advanced_;
    if (judged) advanced_ = revision > *settled_revision_;
    return exits ? Action::kExit : Action::kNone;
  }
  // A sole voter's revision advances only through its own writes, however slow they are.
  if (progress_.leads_alone || !progress_.caught_up()) return Action::kNone;
  settled_revision_ = revision;
  return Action::kStepDown;
}

void FileMonitor::check(env::FileSystem& files, const FileNumber& file_number) {
  next_ms_ = Progress::kNever;
  const auto listing = std::make_shared<Listing>();
  background_.run(
      executor_,
      [&files, file_number, listing, log = progress_.log_directory,
       database = env::join_path(progress_.database_directory, "db")] {
        listing->deleted = is_deleted(files, log) || is_deleted(files, database);
        if (auto names = wal::list_segments(files, log); names.ok())
          listing->segments = *std::move(names);
        if (!file_number || !listing->segments || listing->segments->empty()) return;
        listing->log_directory = file_number(log);
        listing->open_files = {
            file_number(database),
            file_number(env::join_path(log, wal::to_string(listing->segments->back())))};
      },
      lifetime_.guard([this, listing] { listing_ = std::move(*listing); }));
}

void FileMonitor::judge(Listing listing, uint64_t snapshot_index) {
  next_ms_ = executor_.now_ms() + kFileCheckIntervalMs;
  if (listing.segments)
    listing.deleted |= lost_segment(segments_, *listing.segments, snapshot_index);
  // The files alone also change in a defragmentation, and the directory's number on some
  // filesystems.
  listing.deleted |= log_directory_ && listing.log_directory &&
                     listing.log_directory != log_directory_ && !open_files_.empty() &&
                     listing.open_files.front() != open_files_.front() &&
                     listing.open_files.back() != open_files_.back();
  if (progress_.files_deleted) {
    if (listing.deleted || open_files_.empty() || listing.open_files != open_files_) return;
    LOG_WARN(logger_, "the data files are back in place; accepting writes again");
    settled_revision_.reset();
    advanced_ = false;
    progress_.files_deleted = false;
  } else if (listing.deleted) {
    settled_ms_ = executor_.now_ms() + kSettleAfterDeletionMs;
    progress_.files_deleted = true;
    LOG_ERROR(logger_, "refusing writes", {"error", progress_.files_deleted_error().message()});
  } else if (listing.segments) {
    segments_ = *std::move(listing.segments);
    open_files_ = std::move(listing.open_files);
    log_directory_ = listing.log_directory;
  }
}

}  // namespace gatehouse::replica
