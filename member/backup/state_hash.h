// Hashes that compare a replayed database with the member's. Unlike HashKV, they do not depend on
// when the history was compacted.
#pragma once

#include <cstdint>

#include "member/backend/backend.h"
#include "member/mvcc/store.h"

namespace gatehouse::backup {

// Covers the rows of the revisions in (after, last]. Returns 0 only if the view lacks some of them.
uint64_t hash_changes(const mvcc::View& view, int64_t after, int64_t last);

// Covers the current keys, lease ids, users, roles and whether authentication is enabled.
uint32_t hash_state(const mvcc::View& view, const backend::Reader& rows);

}  // namespace gatehouse::backup
