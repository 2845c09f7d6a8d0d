// The watch contract: a client that is cut off after any events or progress notification, and
// resumes, receives every event exactly once.
//
// etcd's Go client resumes after the last event of a response, or after the header's revision if
// there is none. Node's etcd3 always resumes after the header's revision. Both are right only if
// responses end with a whole revision, and each header covers exactly the events sent so far.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/rpc.pb.h"
#include "tests/sim/system/ledger.h"

namespace gatehouse::system_sim {

// Describes how `response` breaks the contract, if it does, for a watcher of `prefix` that has all
// events up to `revision`. The response has events or is a notification, and is not a fragment.
std::optional<std::string> watch_violation(const Epoch& history, std::string_view prefix,
                                           int64_t revision,
                                           const etcdserverpb::WatchResponse& response);

}  // namespace gatehouse::system_sim
