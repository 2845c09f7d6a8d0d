// SnapshotUploader: adds snapshots to the LogShipper's generation. Only the writer does this work;
// the other members just find out which snapshots exist.
//
// One thread, separate from the shipper's so that a long upload does not hold up the log.
#pragma once

#include <string>

#include "common/log/log.h"
#include "member/backend/backend.h"
#include "member/backup/options.h"
#include "member/backup/writer/ages.h"
#include "member/backup/writer/chain_checker.h"
#include "member/backup/writer/log_shipper.h"

namespace gatehouse::backup {

class SnapshotUploader {
 public:
  struct Deps {
    Source& source;
    LogBuffer& buffer;
    Target& target;
    backend::Backend& backend;
    Ages& ages;
    uint64_t quota_bytes = 0;  // 0: none
    uint64_t minimum_lease_ttl = 0;
  };

  SnapshotUploader(const Options& options, const Deps& deps, log::Logger logger);

  // Does the work that is due and otherwise returns at once. `verdict` is on the same generation.
  Status upload_if_due(const ShipperState& shipper, const Verdict& verdict);

  // Zero if the generation has no snapshot.
  const Point& latest() const { return latest_; }
  // Consecutive failed attempts at the snapshot that is due; 0 unless this member is the writer.
  uint64_t failures() const { return failures_; }

 private:
  Status find_latest(const Floors& floors);
  bool is_latest_suspect() const;
  Result<bool> is_archive_due(const ShipperState& shipper, const Floors& floors);
  Result<bool> is_claimed();
  Status upload(bool archived);
  // Counts in `parts` every part that may exist, also after an error.
  Status upload_parts(std::unique_ptr<backend::Copy> copy, const SnapshotName& name, Header header,
                      uint64_t& parts);

  const Deps deps_;
  const uint64_t interval_ms_;
  const Policy policy_;
  const bool never_delete_;
  const log::Logger logger_;

  std::string generation_;
  uint64_t latest_writer_ = 0;
  Point latest_;
  Policy latest_policy_;
  uint64_t failures_ = 0;
  uint64_t listed_ms_ = 0;
  uint64_t repaired_ms_ = 0;  // on the monotonic clock
  uint64_t repair_pause_ms_ = 0;
  uint64_t backoff_ms_ = 0;  // after a failed upload
};

}  // namespace gatehouse::backup
