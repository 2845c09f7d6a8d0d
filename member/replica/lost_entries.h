// A member whose log lacks entries that it has acknowledged: its directory was wiped or replaced by
// an older copy. Its vote could elect a leader without those entries, so it must not take part
// under the same ID again. Only the current leader knows of the loss; a marker file preserves the
// finding across restarts and elections.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/env/file_system.h"

namespace gatehouse::replica {

// An empty file in the snapshot directory.
inline constexpr std::string_view kLostEntriesMarker = "lost-entries";

// kDataLoss, with `evidence` and the steps to rejoin.
Status lost_entries_error(uint64_t member_id, std::string_view evidence);

// Creates the marker durably. Blocks.
Status mark_lost_entries(env::FileSystem& files, const std::string& snap_directory);

// lost_entries_error() if the marker exists.
Status check_lost_entries(env::FileSystem& files, const std::string& snap_directory,
                          uint64_t member_id);

// Durably removes the marker, if any, once a force has made this data the cluster's. Blocks.
Status clear_lost_entries(env::FileSystem& files, const std::string& snap_directory);

}  // namespace gatehouse::replica
