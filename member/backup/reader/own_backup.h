// Whether a target holds the backup of a cluster that is about to be founded. Founding it again
// would replace its data, including its users, with an empty cluster that looks healthy.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "member/backup/target.h"

namespace gatehouse::backup {

// The latest generation whose writer had this cluster ID, or flags that lead to it. The flags
// identify a cluster that was restored, or that began with fewer members.
//
// Fails if there is none, but the target or the head of some generation cannot be read. Blocks.
Result<std::optional<std::string>> find_own_generation(Target& target, uint64_t cluster_id);

}  // namespace gatehouse::backup
