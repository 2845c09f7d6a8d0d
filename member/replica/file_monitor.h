// FileMonitor: notices that a log segment or the database was deleted under the running member, or
// that another directory was moved or mounted over them.
// Writes to the open files would still succeed, and be lost when the process exits.
//
// It sets Progress::files_deleted, after which the lanes refuse writes. The member keeps running,
// because it may hold the only copy: the same command may have run on every host. If the revision
// still advances, another member has its files, and this one must stop counting towards the quorum.
// If the same files return, as after a rename, the member continues. Copies of them do not count.
//
// Thread: the pump's. Filesystem calls run in the background.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/env/background_pool.h"
#include "common/env/file_system.h"
#include "common/env/lifetime.h"
#include "common/log/log.h"
#include "member/replica/progress.h"
#include "member/wal/segment.h"

namespace gatehouse::replica {

// Whether a segment that a start from `snapshot_index` needs has disappeared between two listings.
bool lost_segment(const std::vector<wal::SegmentName>& before,
                  const std::vector<wal::SegmentName>& now, uint64_t snapshot_index);

class FileMonitor {
 public:
  enum class Action : uint8_t { kNone, kStepDown, kExit };
  // A number that no other file shares with an open one. Blocks.
  using FileNumber = std::function<std::optional<uint64_t>(const std::string& path)>;

  FileMonitor(env::Executor& executor, env::BackgroundPool& background, Progress& progress,
              log::Logger logger);

  // `files` outlives the background work. `revision` is the store's.
  Action tick(env::FileSystem& files, const FileNumber& file_number, int64_t revision,
              uint64_t snapshot_index);

 private:
  struct Listing {
    bool deleted = false;
    std::optional<std::vector<wal::SegmentName>> segments;
    std::vector<std::optional<uint64_t>> open_files;  // the database and the last segment
    std::optional<uint64_t> log_directory;
  };

  void check(env::FileSystem& files, const FileNumber& file_number);
  void judge(Listing listing, uint64_t snapshot_index);

  env::Executor& executor_;
  env::BackgroundPool& background_;
  Progress& progress_;
  const log::Logger logger_;
  uint64_t next_ms_ = 0;
  std::optional<Listing> listing_;  // until the next tick
  std::vector<wal::SegmentName> segments_;  // these three are of the last intact listing
  std::optional<uint64_t> log_directory_;
  std::vector<std::optional<uint64_t>> open_files_;
  uint64_t settled_ms_ = 0;
  std::optional<int64_t> settled_revision_;  // once this member's own writes are applied
  bool advanced_ = false;                    // beyond it, at the last listing
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::replica
