// The retention policy. Pure.
#pragma once

#include <string>
#include <vector>

#include "member/backup/catalog.h"

namespace gatehouse::backup {

// The objects that are not needed to restore any point of the last `retention_ms`, in an order in
// which deleting them can be interrupted.
//
// The final state of a generation is kept until a later generation starts at the same or a higher
// revision. A cluster that comes back empty therefore does not expire the data that it lost.
std::vector<std::string> expired_objects(const std::vector<Generation>& catalog, uint64_t now_ms,
                                         uint64_t retention_ms);

}  // namespace gatehouse::backup
