#include "member/api/response_cost.h"

#include <algorithm>
#include <string>
#include <vector>

#include "etcd/usage/forwarded.h"
#include "member/api/long_read.h"
#include "member/apply/reach.h"
#include "member/mvcc/range_cursor.h"

namespace gatehouse::api {
namespace {

// Exact for a few keys; otherwise extrapolated from the first ones.
size_t range_cost(Context& context, const etcd::RangeQuery& query) {
  constexpr int64_t kSampleKeys = 256;
  const mvcc::View& view = *context.views.get();
  if (query.count_only || !view.check_revision(query.revision).ok()) return 0;
  const int64_t limit = query.limit > 0 ? query.limit : INT64_MAX;
  std::vector<mvcc::Item> sample;
  view.items(query.key, query.range_end, query.revision, std::min(limit, kSampleKeys), sample);
  if (sample.empty()) return 0;
  size_t bytes = 0;
  for (const mvcc::Item& item : sample) {
    bytes += query.keys_only ? item.key.size() : view.record(item.modified).size();
  }
  const int64_t keys = std::max(mvcc::reach(view, query), std::ssize(sample));
  const size_t unsampled = static_cast<size_t>(std::min(keys, limit)) - sample.size();
  if (unsampled > 0) {
    const size_t usual = query.keys_only ? 0 : usual_key_bytes(context, view);
    bytes += unsampled * std::max(bytes / sample.size(), usual);
  }
  return bytes + sort_cost(query, keys);
}

class TxnCost {
 public:
  explicit TxnCost(Context& context) : context_(context) {}

  size_t of(const etcdserverpb::TxnRequest& txn) {
    size_t success = 0;
    for (const etcdserverpb::RequestOp& op : txn.success()) success += of(op);
    size_t failure = 0;
    for (const etcdserverpb::RequestOp& op : txn.failure()) failure += of(op);
    return std::max(success, failure);
  }

 private:
  static constexpr int kFreeSingleKeys = 4;

  size_t of(const etcdserverpb::RequestOp& op) {
    if (op.has_request_txn()) return of(op.request_txn());
    if (op.has_request_range()) return of_range(etcd::range_query(op.request_range()));
    if (op.request_put().prev_kv()) return of_range({.key = op.request_put().key()});
    const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
    return del.prev_kv() ? of_range({.key = del.key(), .range_end = del.range_end()}) : 0;
  }

  size_t of_range(const etcd::RangeQuery& query) {
    if (query.range_end.empty() && ++single_keys_ <= kFreeSingleKeys) return 0;
    return range_cost(context_, query);
  }

  Context& context_;
  int single_keys_ = 0;
};

}  // namespace

size_t sort_cost(const etcd::RangeQuery& query, int64_t keys) {
  constexpr size_t kBytesPerKey = 200;
  // An event loop sorts fewer keys itself, one request at a time. Locks and elections do that.
  if (mvcc::RangeCursor::can_scan(query) || keys <= apply::kManyKeys) return 0;
  return static_cast<size_t>(keys) * kBytesPerKey;
}

size_t response_cost(Context& context, const apply::DeleteView& del) {
  if (!del.prev_kv || del.end.empty()) return 0;
  return range_cost(context, {.key = del.key, .range_end = del.end});
}

size_t response_cost(Context& context, const etcdserverpb::TxnRequest& txn) {
  return TxnCost(context).of(txn);
}

rpc::MemoryBudget::Requester requester_of(const rpc::ServerCall& call, const Identity& who) {
  const std::string behind_proxy(rpc::find(call.metadata(), usage::kForwardedFor).value_or(""));
  return {who.name + '@' + std::string(call.peer().ip()), call.peer().address + ' ' + behind_proxy};
}

}  // namespace gatehouse::api
