// The planner of `rollback` and `import`. It compares the wanted keys with those at a base
// revision, normally the current one, and applies each difference on the condition that the key is
// still as it was at the base.
#pragma once

#include <functional>
#include <string>

#include "ctl/cli/invocation.h"
#include "ctl/client/key_cursor.h"

namespace gatehouse::ctl {

// Takes both states of one key. Null means absent; at most one is null.
using ComparePair =
    std::function<Status(const mvccpb::KeyValue* wanted, const mvccpb::KeyValue* base)>;
// Calls `compare` once for each key, and stops at the first error. It may be run repeatedly.
using ListPairs = std::function<Status(const ComparePair& compare)>;

// Compares `wanted` and all keys of `base_keys` that precede it. Call it for each wanted key in
// ascending order, and finally with null for the rest of `base_keys`.
Status compare_through(const mvccpb::KeyValue* wanted, KeyCursor& base_keys,
                       const ComparePair& compare);

// The exit code of a preview with --exit-code that finds differences.
inline constexpr int kExitDrift = 7;

struct PlanResult {
  Exit exit;
  bool finished = false;  // all keys were considered
  bool may_have_written = false;
  bool conflicts = false;  // another client's write was kept
};

// Prints the changes and a summary, and applies them with --yes. `guard` is the flag that repeats
// the command with the same base revision. Also uses --keep-leased and --detach-expired-leases,
// and --exit-code and --hide-values if the command has them. Writes nothing unless the whole plan
// passes a CapacityCheck, and --keep-leased says what to do with any keys on live leases.
//
// If set, `audit` lists the wanted and the current keys after the changes have been applied. Each
// difference then counts as a conflict, even if the key needed no change at the base revision.
PlanResult run_planner(Invocation& in, Client& client, const ListPairs& pairs,
                       const ListPairs& audit, const std::string& guard);

}  // namespace gatehouse::ctl
