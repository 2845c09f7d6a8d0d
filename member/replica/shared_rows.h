// Compares a leader's snapshot with the database that it would replace. The logs no longer overlap
// by then, but within one history a revision means the same change on every member.
#pragma once

#include <cstdint>

#include "member/backend/backend.h"

namespace gatehouse::replica {

// A revision for which both databases have a change, but not the same one; or 0. Examines the last
// 10,000 revisions up to `own_revision`. Rows that were compacted or are damaged prove nothing.
// Blocks.
int64_t find_differing_revision(const backend::Reader& own, int64_t own_revision,
                                const backend::Reader& received);

}  // namespace gatehouse::replica
