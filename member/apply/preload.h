// Entries are applied one at a time, so their reads from the disk would not overlap.
#pragma once

#include <span>

#include "member/apply/request.h"
#include "member/mvcc/store.h"

namespace gatehouse::apply {

// Loads the records that the requests are likely to compare or keep into the page cache. Waits for
// the disk. Any thread.
void preload(const mvcc::View& view, std::span<const Request> requests);

}  // namespace gatehouse::apply
