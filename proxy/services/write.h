// Writes to KV on their way to the members, and what the mirrors must know of them: after the
// answer nobody reads from here what was there before it, on whichever connection or loop; and what
// a compaction took away is not shown.
#pragma once

#include <string_view>

#include "common/rpc/server.h"
#include "proxy/mirror/reader.h"
#include "proxy/services/methods.h"
#include "proxy/services/passthrough.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::services {

// For Put, DeleteRange, Txn and Compact. All that is referred to outlives the calls.
rpc::Server::HandlerFactory write_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                          mirror::Reader& reader, UpstreamLimits limits);

// For other RPCs that change something: the client is not to read older after it. `keys`: it may
// change any key.
Observer floor_raiser(mirror::Reader& reader, bool keys);

// Whether a PutRequest, DeleteRangeRequest or TxnRequest may change a key of the range. `depth`
// counts the transactions around the request; one that is nested too deeply may change any key.
bool may_change(std::string_view rpc_name, std::string_view request, const mirror::KeyRange& range,
                int depth = 0);

}  // namespace gatehouse::services
