#include "member/api/txn_weight.h"

#include <algorithm>
#include <array>
#include <string>

#include "common/base/client_memory.h"
#include "common/base/limit.h"
#include "common/codec/proto_fields.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/apply/put.h"
#include "member/mvcc/range.h"

namespace gatehouse::api {
namespace {

constexpr size_t kDecodedOperationBytes = 256;
constexpr size_t kPendingReadBytes = 768;
// Each key of a range may be compared a few times. The rest takes about a second.
constexpr int64_t kComparesPerKey = 4;
constexpr int64_t kMaxExtraComparedKeys = 4'000'000;

TxnWeight weight_of(const mvcc::ReadTxn& state, const etcdserverpb::RequestOp& op) {
  TxnWeight weight = op.has_request_txn() ? api::weight_of(state, op.request_txn()) : TxnWeight();
  const etcdserverpb::PutRequest& put = op.request_put();
  const bool reads = op.has_request_range() || put.prev_kv() || op.request_delete_range().prev_kv();
  weight.operation_bytes += kDecodedOperationBytes + (reads ? kPendingReadBytes : 0);
  if (put.ignore_value()) weight.rewritten_bytes = apply::record_size(state, put.key());
  return weight;
}

Status too_heavy(const std::string& work) {
  count_reached(Limit::kOperations);
  return resource_exhausted("gatehouse: this transaction " + work + "; split it into smaller ones");
}

Status too_many_for_memory() {
  return too_heavy("has too many operations for the member's memory");
}

struct OperationCount {
  uint64_t total = 0;    // compares and operations at all levels
  uint64_t limited = 0;  // what counts toward --max-txn-ops: each level's longest list, on one path
};

// The canonical encoding bounds the depth.
OperationCount count_operations(std::string_view txn) {
  using Field = etcd::fields::TxnRequest;
  OperationCount count;
  std::array<uint64_t, Field::kFailure + 1> lengths{};
  for (codec::ProtoFields fields(txn); fields.next();) {
    if (fields.number() >= lengths.size() || !fields.is_bytes()) continue;
    ++lengths[fields.number()];
    ++count.total;
    if (fields.number() == Field::kCompare) continue;
    for (codec::ProtoFields op(fields.bytes()); op.next();) {
      if (op.number() != etcd::fields::RequestOp::kRequestTxn || !op.is_bytes()) continue;
      const OperationCount nested = count_operations(op.bytes());
      count.total += nested.total;
      count.limited = std::max(count.limited, nested.limited);
    }
  }
  count.limited += std::ranges::max(lengths);
  return count;
}

}  // namespace

TxnWeight weight_of(const mvcc::ReadTxn& state, const etcdserverpb::TxnRequest& txn) {
  TxnWeight all;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    size_t rewritten = 0;
    int64_t compared = 0;
    for (const etcdserverpb::RequestOp& op : *branch) {
      const TxnWeight weight = weight_of(state, op);
      all.operation_bytes += weight.operation_bytes;
      all.widest_compare = std::max(all.widest_compare, weight.widest_compare);
      rewritten += weight.rewritten_bytes;
      compared += weight.compared_keys;
    }
    all.rewritten_bytes = std::max(all.rewritten_bytes, rewritten);
    all.compared_keys = std::max(all.compared_keys, compared);
  }
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    const int64_t keys =
        mvcc::reach(state, {.key = compare.key(), .range_end = compare.range_end()});
    all.operation_bytes += kDecodedOperationBytes;
    all.compared_keys += keys;
    all.widest_compare = std::max(all.widest_compare, keys);
  }
  return all;
}

// The messages give no figures of the store, because permissions have not been checked yet.
Status check_weight(const TxnWeight& weight) {
  if (weight.compared_keys > kMaxExtraComparedKeys + kComparesPerKey * weight.widest_compare) {
    return too_heavy("compares more than " + std::to_string(kMaxExtraComparedKeys) + " keys");
  }
  // Each member holds three copies of what is written.
  const size_t max_rewritten = client_memory::max_bytes() / 3;
  if (weight.rewritten_bytes > max_rewritten) {
    return too_heavy("rewrites more than " + std::to_string(max_rewritten) +
                     " bytes with ignore_value");
  }
  if (weight.operation_bytes > client_memory::max_bytes() / 2) return too_many_for_memory();
  return Status();
}

Status check_room(size_t operation_bytes, size_t request_bytes) {
  const size_t needed = operation_bytes + request_bytes + client_memory::max_bytes() / 8;
  if (client_memory::has_room(needed)) return Status();
  // The account already holds the encoded request.
  return needed + request_bytes > client_memory::max_bytes() ? too_many_for_memory()
                                                             : client_memory::refusal();
}

Status check_encoded_txn(std::string_view txn, uint64_t max_ops) {
  // Up to this many are left to validate(), which reports several errors in etcd's order.
  constexpr uint64_t kFewOperations = 4096;
  constexpr size_t kMinOperationBytes = 2;
  if (txn.size() <= kFewOperations * kMinOperationBytes) return Status();
  const OperationCount count = count_operations(txn);
  if (count.total <= kFewOperations) return Status();
  if (count.limited > max_ops) {
    count_reached(Limit::kOperations);
    return etcd::errors::kTooManyOps.status();
  }
  return check_room(count.total * kDecodedOperationBytes, txn.size());
}

}  // namespace gatehouse::api
