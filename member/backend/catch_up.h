// Brings a copy of a database up to date while commits to the original go on.
//
// No journal is needed: while a state is kept its pages are not reused, so a page that a later
// state shares with it heads an unchanged subtree. The cost is that of what has changed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/result.h"
#include "member/backend/image.h"
#include "member/backend/store.h"

namespace gatehouse::backend {

// About the most that one commit to the copy holds.
inline constexpr size_t kCatchUpStepBytes = size_t{1} << 20;

// `copy` has the pairs of `before`; afterwards those of `now`, a later state of the same file.
// Returns the bytes that differed. After an error the copy is of no use.
Result<uint64_t> catch_up(Store& copy, const TreeState& before, const TreeState& now);

}  // namespace gatehouse::backend
