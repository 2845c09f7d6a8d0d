// Refuses a restored database beside a log other than the one that the restore wrote. A restore
// sets the applied index back, so all writes of the old log would be applied a second time.
#pragma once

#include <cstdint>
#include <string>

#include "common/env/file_system.h"
#include "member/backend/backend.h"

namespace gatehouse::replica {

// The history mark of a database from its restore until a member first opens it.
inline constexpr uint32_t kRestoredMark = 1;

struct LogExtent {
  std::string directory;
  uint64_t snapshot_index = 0;
  uint64_t last_index = 0;
};

// `rows` are those of the database at `path`. The error is FailedPrecondition: after DataLoss, the
// autopilot would discard the restore. Changes nothing.
Status check_restored_database(env::FileSystem& files, const std::string& path,
                               const backend::Reader& rows, const LogExtent& log);

}  // namespace gatehouse::replica
