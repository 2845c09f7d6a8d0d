// Simulated disks of members: empty, or restored from a backup.
#pragma once

#include <memory>
#include <string>

#include "member/replica/storage.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::system_sim {

using Disk = std::unique_ptr<env::SimFileSystem>;

// Small files.
void adjust_for_simulation(replica::StorageOptions& options);

Disk empty_disk();

// Changes the first byte of `value` wherever the database file has it, as a faulty disk would.
void change_stored_value(env::SimFileSystem& disk, const std::string& value);

// As `snapshot save`.
std::string save_backup(backend::Backend& backend);
// As `snapshot restore --data-dir=/data`; a `bumped_revision` of 0 means no bump. A `cluster_id`
// replaces the one that follows from the members.
Disk restore_backup(const std::string& backup, const std::string& name,
                    const std::string& initial_cluster, const std::string& token,
                    int64_t bumped_revision = 0, uint64_t cluster_id = 0);

}  // namespace gatehouse::system_sim
