// Writes to KV on their way to the members, and what the mirrors must know of them: after the
// answer nobody reads from here what was there before it, on whichever connection or loop; and what
// a compaction took away is not shown.
#pragma once

#include <string_view>
#include <vector>

#include "common/rpc/server.h"
#include "proxy/api/methods.h"
#include "proxy/api/passthrough.h"
#include "proxy/mirror/reader.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

// For Put, DeleteRange, Txn and Compact. All that is referred to outlives the calls.
rpc::Server::HandlerFactory write_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                          mirror::Reader& reader, UpstreamLimits limits);

// For other RPCs that change something: the client is not to read older after it. `keys`: it may
// change any key.
Observer floor_raiser(mirror::Reader& reader, bool keys);

// The keys that a PutRequest, DeleteRangeRequest or TxnRequest may change, as views into it. A
// transaction that is nested too deeply, or has too many operations, may change any key.
class WrittenRanges {
 public:
  WrittenRanges(std::string_view rpc_name, std::string_view request) { add(rpc_name, request, 0); }

  bool overlap(const mirror::KeyRange& range) const;
  // Whether the request is known to need a permission.
  bool any() const { return !ranges_.empty(); }

 private:
  void add(std::string_view rpc_name, std::string_view request, int depth);

  std::vector<mirror::KeyRange> ranges_;
  bool all_ = false;
};

}  // namespace gatehouse::proxy::api
