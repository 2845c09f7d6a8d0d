// BackupGuard: keeps members that have all lost their data from founding their cluster again. Its
// backup is then the only evidence that it has existed, so it also refuses an unreadable target.
//
// Thread: any one.
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "member/backup/target.h"

namespace gatehouse::member {

class BackupGuard {
 public:
  // `location` is --backup-to. `target` is null if that is not set, and nothing is refused then.
  BackupGuard(std::string location, std::unique_ptr<backup::Target> target);
  // Cancels a read in flight.
  ~BackupGuard();

  // OK if the cluster with this ID may be founded. Otherwise the message gives the reason and the
  // remedies. Blocks.
  Status check(uint64_t cluster_id) const;
  // The same for a caller that polls on an event loop, always with the same ID. The target is read
  // in the background, and again every few seconds after a refusal. Refuses until it has been read.
  Status poll(uint64_t cluster_id, uint64_t now_ms);

 private:
  const std::string location_;
  const std::unique_ptr<backup::Target> target_;
  std::optional<Status> latest_;
  uint64_t next_read_ms_ = 0;
  std::future<Status> read_;
};

}  // namespace gatehouse::member
