// Checks of the continuous backup. They read the bucket with the code that gatehousectl uses.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "member/backup/reader/catalog.h"
#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {

std::vector<backup::Generation> catalog_of(Bucket::Objects& objects);

// Sends nothing. Requires that the backup catches up after an incident, and that a point which
// could once be restored remains so until it is `retention_ms` old.
std::unique_ptr<Client> make_backup_observer(World& world, uint64_t retention_ms);

// Restores the end of every window in the catalog, from a random one of its snapshots, and compares
// it with the ledger. One of them must include the highest gatehouse_backup_revision of any member.
// Snapshots taken before `trusted_from_ms` (Unix time) are not used. For the scenario.
void check_backup_restores(World& world, uint64_t trusted_from_ms);

}  // namespace gatehouse::system_sim
