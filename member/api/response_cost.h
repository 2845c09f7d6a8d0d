// The memory that a request needs for sorting, for rpc::MemoryBudget. Values are streamed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/rpc/memory_budget.h"
#include "etcd/range_query.h"
#include "member/api/context.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

// Of sorting or filtering the `keys` that the query reaches. Values are streamed and do not count.
size_t sort_cost(const etcd::RangeQuery& query, int64_t keys);

// Of a transaction, assuming the more expensive branch. Fails as check_order_bytes() does.
Result<size_t> sort_cost(Context& context, const etcdserverpb::TxnRequest& txn);

// A quarter of the memory available to the process.
uint64_t max_request_memory_bytes();
// ResourceExhausted if one response must not keep this much memory for the order of its rows.
Status check_order_bytes(size_t bytes);

// Cheaper requests never wait.
inline bool needs_reservation(const Context& context, size_t cost) {
  return cost > rpc::kMaxWholeMessageBytes && context.limits.sort_budget != nullptr;
}

// A client is a user at an IP address. The connections behind a proxy take turns within its share.
rpc::MemoryBudget::Requester requester_of(const rpc::ServerCall& call, const Identity& who);

}  // namespace gatehouse::api
