// Estimates of the memory that a request needs to build its response, for rpc::MemoryBudget.
// Requests for a few single keys cost 0 and do not touch the store.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/rpc/memory_budget.h"
#include "etcd/range_query.h"
#include "member/api/context.h"
#include "member/apply/kv_request.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

// Of sorting or filtering the `keys` that the query reaches. Values are streamed and do not count.
size_t sort_cost(const etcd::RangeQuery& query, int64_t keys);

size_t response_cost(Context& context, const apply::DeleteView& del);
// Assumes the more expensive branch.
size_t response_cost(Context& context, const etcdserverpb::TxnRequest& txn);

// Cheaper requests never wait.
inline bool needs_reservation(const Context& context, size_t cost) {
  return cost > rpc::kMaxWholeMessageBytes && context.limits.responses.budget != nullptr;
}

// A client is a user at an IP address. The connections behind a proxy take turns within its share.
rpc::MemoryBudget::Requester requester_of(const rpc::ServerCall& call, const Identity& who);

}  // namespace gatehouse::api
