#include "member/api/response_cost.h"

#include <algorithm>
#include <string>

#include "common/env/resource_limits.h"
#include "etcd/usage/forwarded.h"
#include "member/apply/reach.h"
#include "member/mvcc/range_cursor.h"

namespace gatehouse::api {
namespace {

struct TxnSorts {
  size_t largest = 0;  // ranges are sorted one at a time
  size_t orders = 0;   // their results are kept together
};

TxnSorts sorts_of(Context& context, const etcdserverpb::TxnRequest& txn);

TxnSorts sorts_of(Context& context, const etcdserverpb::RequestOp& op) {
  if (op.has_request_txn()) return sorts_of(context, op.request_txn());
  if (!op.has_request_range()) return {};
  const etcd::RangeQuery query = etcd::range_query(op.request_range());
  if (mvcc::RangeCursor::can_scan(query)) return {};
  const int64_t keys = mvcc::reach(*context.views.get(), query);
  const int64_t rows = query.limit > 0 ? std::min(keys, query.limit) : keys;
  return {sort_cost(query, keys), static_cast<size_t>(rows) * sizeof(mvcc::Revision)};
}

TxnSorts sorts_of(Context& context, const etcdserverpb::TxnRequest& txn) {
  TxnSorts all;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    size_t orders = 0;
    for (const etcdserverpb::RequestOp& op : *branch) {
      const TxnSorts sorts = sorts_of(context, op);
      all.largest = std::max(all.largest, sorts.largest);
      orders += sorts.orders;
    }
    all.orders = std::max(all.orders, orders);
  }
  return all;
}

}  // namespace

size_t sort_cost(const etcd::RangeQuery& query, int64_t keys) {
  constexpr size_t kBytesPerKey = 200;
  // An event loop sorts fewer keys itself, one request at a time. Locks and elections do that.
  if (mvcc::RangeCursor::can_scan(query) || keys <= apply::kManyKeys) return 0;
  return static_cast<size_t>(keys) * kBytesPerKey;
}

Result<size_t> sort_cost(Context& context, const etcdserverpb::TxnRequest& txn) {
  const TxnSorts sorts = sorts_of(context, txn);
  GATEHOUSE_RETURN_IF_ERROR(check_order_bytes(sorts.orders));
  return sorts.largest + sorts.orders;
}

uint64_t max_request_memory_bytes() {
  static const uint64_t bytes = env::available_memory_bytes() / 4;
  return bytes;
}

Status check_order_bytes(size_t bytes) {
  if (bytes <= max_request_memory_bytes()) return Status();
  return resource_exhausted(
      "gatehouse: the sorted ranges of this transaction need more than a quarter of the member's "
      "memory; set a limit on them or request them in key order");
}

rpc::MemoryBudget::Requester requester_of(const rpc::ServerCall& call, const Identity& who) {
  const std::string behind_proxy(rpc::find(call.metadata(), usage::kForwardedFor).value_or(""));
  return {who.name + '@' + std::string(call.peer().ip()), call.peer().address + ' ' + behind_proxy};
}

}  // namespace gatehouse::api
