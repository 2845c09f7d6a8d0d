// Target: the directory or S3 prefix that holds a backup, as a store of whole objects.
//
// Thread-safe. Calls block, but every one has a time limit, even on a hung mount. Paths are
// relative to the target. Errors name the object and never contain credentials.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "member/backup/format.h"
#include "member/backup/options.h"

namespace gatehouse::backup {

using Listing = std::vector<env::DirectoryEntry>;

class Target {
 public:
  virtual ~Target() = default;

  // Atomic, and durable on return. After an error the object may still appear.
  virtual Status put(const std::string& path, std::string bytes) = 0;
  // NotFound only if the object does not exist. `expected_bytes` sets the time limit.
  virtual Result<std::string> get(const std::string& path, size_t expected_bytes) = 0;
  // The direct children, in any order; none if the directory does not exist. "" is the root.
  // Names that do not sort after `start_after` may be omitted.
  virtual Result<Listing> list(const std::string& directory, const std::string& start_after) = 0;
  // OK if the object does not exist.
  virtual Status remove(const std::string& path) = 0;
  // Calls in flight and all later ones fail immediately.
  virtual void cancel() = 0;
  // A member uses this generation, which reaches `index`. See writer/seen_backup.h.
  virtual Status remember(const std::string& /*generation*/, uint64_t /*cluster_id*/,
                          uint64_t /*index*/) {
    return {};
  }
};

// NotFound, "PATH is missing", or DataLoss, "PATH is damaged: ...", or the target's error.
Result<Object> read_object(Target& target, Kind kind, const std::string& path);
// The same for a result of Target::get().
Result<Object> decode_fetched(Kind kind, const std::string& path, const Result<std::string>& bytes,
                              bool with_body = true);

// Whether the error is a fault of the backup itself, so that retrying cannot help.
inline bool is_damage(const Status& status) {
  return status.code() == StatusCode::kNotFound || status.code() == StatusCode::kDataLoss;
}

// Whether the target responds, but the object cannot be read until an operator acts: it is
// forbidden, in an archive storage class, or in a newer format.
inline bool is_unreadable(const Status& status) {
  return status.code() == StatusCode::kPermissionDenied ||
         status.code() == StatusCode::kFailedPrecondition ||
         status.code() == StatusCode::kUnimplemented;
}

// How long a transfer may show no progress: 5 s, plus 1 s per 128 kB.
inline uint64_t transfer_timeout_ms(size_t bytes) { return 5'000 + bytes / 128; }

// How long an S3 target keeps trying. The defaults are a member's.
struct Patience {
  int attempts = 1;  // see S3Client
  // A server sends nothing while it skips the delete markers of a versioned bucket.
  uint64_t listing_ms = 600'000;
  // The root has few markers, and is the first request to a server that may be silent.
  uint64_t root_listing_ms = 60'000;
  // The limit starts here, and doubles for a directory after each timeout. A lost request is thus
  // noticed promptly, which suits a caller that tries again.
  uint64_t first_listing_ms = transfer_timeout_ms(size_t{1} << 20);
};

}  // namespace gatehouse::backup
