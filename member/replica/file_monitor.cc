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

FileMonitor::Action FileMonitor::tick(env::FileSystem& files, int64_t revision,
                                      uint64_t snapshot_index) {
  // The index is read after the listing, so it accounts for every segment that was purged.
  if (listing_) judge(*std::exchange(listing_, std::nullopt), snapshot_index);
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
  const auto listing = std::make_shared<Listing>();
  background_.run(
      executor_,
      [&files, listing, log = progress_.log_directory,
       database = env::join_path(progress_.database_directory, "db")] {
        listing->deleted = is_deleted(files, log) || is_deleted(files, database);
        if (auto names = wal::list_segments(files, log); names.ok())
          listing->segments = *std::move(names);
      },
      lifetime_.guard([this, listing] { listing_ = std::move(*listing); }));
}

void FileMonitor::judge(Listing listing, uint64_t snapshot_index) {
  if (listing.segments) {
    listing.deleted |= lost_segment(segments_, *listing.segments, snapshot_index);
    segments_ = *std::move(listing.segments);
  }
  next_ms_ = executor_.now_ms() + (listing.deleted ? kSettleAfterDeletionMs : kFileCheckIntervalMs);
  if (!listing.deleted) return;
  progress_.files_deleted = true;
  LOG_ERROR(logger_, "refusing writes", {"error", progress_.files_deleted_error().message()});
}

}  // namespace gatehouse::replica
