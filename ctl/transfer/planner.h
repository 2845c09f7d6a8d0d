// Merges the keys at the old revision with those at a base revision, normally the current one, and
// reverts each difference on the condition that the key is still as it was at the base.
#pragma once

#include <string>

#include "ctl/cli/invocation.h"
#include "ctl/client/key_cursor.h"
#include "ctl/transfer/saved_base.h"

namespace gatehouse::ctl {

struct RollbackResult {
  Exit exit;
  bool finished = false;  // all keys were considered
  bool may_have_written = false;
};

// Prints the changes and a summary, and applies them with --yes. `guard` is the flag that repeats
// this rollback with the same base revision.
RollbackResult revert_keys(Invocation& in, Client& client, const RollbackState& state,
                           KeyCursor old_keys, KeyCursor base_keys, const std::string& guard);

}  // namespace gatehouse::ctl
