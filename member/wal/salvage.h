// Reads what is intact in a damaged log. Each record stores the running checksum, so verification
// resumes with the second record after a destroyed one.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"
#include "member/raft/types.h"

namespace gatehouse::wal {

struct Remains {
  // The last entry that follows `index` without a gap; `index` if there is none.
  uint64_t reach_from(uint64_t index) const;

  std::map<uint64_t, raft::Entry> entries;  // verified, by index
  uint64_t member_id = 0;                   // 0: unknown
  uint64_t last_index = 0;                  // the highest that is known to have existed
  uint64_t snapshot_index = 0;              // of the last snapshot record
  // Entry 1 applies to an empty database, unlike in the log of a restored cluster.
  bool from_empty = false;
  std::string damage;        // "<path> at offset <n>" of the last damage; empty if there is none
  bool damaged_end = false;  // no entry follows it. A crash during a write also causes this
};

// A missing directory is an empty log. Changes nothing and takes no lock.
Result<Remains> salvage(env::FileSystem& files, const std::string& directory);

}  // namespace gatehouse::wal
