// The part of the log that was written before a release with etcd's decoder first opened the
// directory. It must replay as it did then (apply::Dialect::kInherited).
//
// Its last index is in the name of an empty file, `member/.inherited-INDEX`, so that the record is
// created atomically and needs no free blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/result.h"
#include "common/env/file_system.h"

namespace gatehouse::replica {

// Nothing if no index is recorded yet. Blocks.
Result<std::optional<uint64_t>> recorded_inherited_index(env::FileSystem& files,
                                                         const std::string& member_directory);

// The recorded index. If there is none, durably records and returns `last_index`. Blocks.
Result<uint64_t> last_inherited_index(env::FileSystem& files, const std::string& member_directory,
                                      uint64_t last_index);

}  // namespace gatehouse::replica
