// SnapshotUploader: adds snapshots to the LogShipper's generation and applies the retention. Only
// the writer does this work; the other members just find out whether a snapshot exists.
//
// One thread, separate from the shipper's so that a long upload does not hold up the log.
#pragma once

#include <string>

#include "common/log/log.h"
#include "member/backend/backend.h"
#include "member/backup/log_shipper.h"
#include "member/backup/options.h"

namespace gatehouse::backup {

class SnapshotUploader {
 public:
  struct Deps {
    Source& source;
    LogBuffer& buffer;
    Target& target;
    backend::Backend& backend;
    uint64_t quota_bytes = 0;  // 0: none
    uint64_t minimum_lease_ttl = 0;
  };

  SnapshotUploader(const Options& options, const Deps& deps, log::Logger logger);

  // Both do the work that is due and otherwise return at once.
  Status upload_if_due(const ShipperState& shipper);
  // Also checks that the log after the latest snapshot is complete. If not, a snapshot is due.
  Status prune_if_due();

  // The generation that is known to have a usable snapshot, or "".
  std::string restorable_generation() const { return restorable_ ? generation_ : ""; }
  uint64_t latest_snapshot_ms() const { return latest_.time_ms; }

 private:
  bool is_latest_suspect() const;
  Result<bool> is_claimed();
  Status upload();
  // Counts in `parts` every part that may exist, also after an error.
  Status upload_parts(backend::Copy& copy, Header header, uint64_t& parts);

  const Deps deps_;
  const uint64_t interval_ms_;
  const uint64_t retention_ms_;
  const log::Logger logger_;

  std::string generation_;
  uint64_t latest_writer_ = 0;
  Point latest_;
  uint64_t unusable_index_ = 0;  // of a snapshot that is followed by a gap in the log
  bool restorable_ = false;
  uint64_t listed_ms_ = 0;
  uint64_t pruned_ms_ = 0;
  uint64_t backoff_ms_ = 0;  // after a failed upload
};

}  // namespace gatehouse::backup
