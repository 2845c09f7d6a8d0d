#include "member/api/validate.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "common/base/limit.h"
#include "etcd/errors.h"

namespace gatehouse::api {

namespace {

using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Ops = google::protobuf::RepeatedPtrField<RequestOp>;

apply::PutView view_of(const etcdserverpb::PutRequest& put) {
  apply::PutView view;
  view.key = put.key();
  view.value = put.value();
  view.lease = put.lease();
  view.ignore_value = put.ignore_value();
  view.ignore_lease = put.ignore_lease();
  return view;
}

Status validate_op(const RequestOp& op, uint64_t max_ops);

Status validate_shape(const TxnRequest& txn, uint64_t max_ops) {
  const uint64_t ops = static_cast<uint64_t>(
      std::max({txn.compare_size(), txn.success_size(), txn.failure_size()}));
  if (ops > max_ops) {
    count_reached(Limit::kOperations);
    return etcd::errors::kTooManyOps.status();
  }
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    if (compare.key().empty()) return etcd::errors::kEmptyKey.status();
  }
  // What is nested shares what this level has left.
  for (const Ops* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      GATEHOUSE_RETURN_IF_ERROR(validate_op(op, max_ops - ops));
    }
  }
  return Status();
}

Status validate_op(const RequestOp& op, uint64_t max_ops) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return validate(etcd::range_query(op.request_range()));
    case RequestOp::kRequestPut:
      return validate(view_of(op.request_put()));
    case RequestOp::kRequestDeleteRange:
      return validate(
          apply::DeleteView{op.request_delete_range().key(), op.request_delete_range().range_end()});
    case RequestOp::kRequestTxn:
      return validate_shape(op.request_txn(), max_ops);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return etcd::errors::kKeyNotFound.status();
}

// What a branch writes. The rule, and its peculiarities, are etcd's: clients have come to rely on
// what it lets pass.
struct Writes {
  std::set<std::string_view> puts;
  std::set<std::string_view> deleted_keys;
  std::map<std::string_view, std::string_view> deleted_ranges;  // disjoint; begin to end

  void add_delete(std::string_view begin, std::string_view end) {
    if (end.empty()) deleted_keys.insert(begin);
    if (end <= begin) return;
    auto next = deleted_ranges.upper_bound(end);
    while (next != deleted_ranges.begin() && std::prev(next)->second >= begin) {
      begin = std::min(begin, std::prev(next)->first);
      end = std::max(end, std::prev(next)->second);
      deleted_ranges.erase(std::prev(next));
    }
    deleted_ranges.emplace_hint(next, begin, end);
  }

  bool deletes_key(std::string_view key) const {
    const auto next = deleted_ranges.upper_bound(key);
    return deleted_keys.contains(key) ||
           (next != deleted_ranges.begin() && key < std::prev(next)->second);
  }
};

// etcd's rule overlooks deletes of open-ended ranges. A later put has no value or lease left to
// keep, and etcd members crash on it at every start. `from` is the first key that may be deleted.
bool keeps_deleted_key(const TxnRequest& txn, std::optional<std::string_view>& from) {
  const std::optional<std::string_view> before = from;
  for (const Ops* branch : {&txn.success(), &txn.failure()}) {
    std::optional<std::string_view> first = before;
    for (const RequestOp& op : *branch) {
      if (op.has_request_txn() && keeps_deleted_key(op.request_txn(), first)) return true;
      const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
      if (del.range_end() == std::string_view("\0", 1) && (!first || del.key() < *first))
        first = del.key();
      const etcdserverpb::PutRequest& put = op.request_put();
      if (first && (put.ignore_value() || put.ignore_lease()) && put.key() >= *first) return true;
    }
    if (first && (!from || *first < *from)) from = first;
  }
  return false;
}

Status collect(const Ops& ops, Writes& out) {
  for (const RequestOp& op : ops) {
    if (!op.has_request_delete_range()) continue;
    const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
    out.add_delete(del.key(), del.range_end());
  }
  // Branches of one nested transaction exclude each other and may write the same; those of two may
  // not.
  for (const RequestOp& op : ops) {
    if (!op.has_request_txn()) continue;
    Writes then;
    Writes otherwise;
    GATEHOUSE_RETURN_IF_ERROR(collect(op.request_txn().success(), then));
    GATEHOUSE_RETURN_IF_ERROR(collect(op.request_txn().failure(), otherwise));
    for (const Writes* nested : {&then, &otherwise}) {
      for (std::string_view key : nested->puts) {
        if (out.puts.contains(key) || out.deletes_key(key))
          return etcd::errors::kDuplicateKey.status();
      }
    }
    for (const Writes* nested : {&then, &otherwise}) {
      out.puts.insert(nested->puts.begin(), nested->puts.end());
      out.deleted_keys.insert(nested->deleted_keys.begin(), nested->deleted_keys.end());
      for (const auto& [begin, end] : nested->deleted_ranges) out.add_delete(begin, end);
    }
  }
  for (const RequestOp& op : ops) {
    if (!op.has_request_put()) continue;
    const std::string_view key = op.request_put().key();
    if (!out.puts.insert(key).second || out.deletes_key(key))
      return etcd::errors::kDuplicateKey.status();
  }
  return Status();
}

}  // namespace

Status validate(const etcd::RangeQuery& range) {
  if (range.key.empty()) return etcd::errors::kEmptyKey.status();
  if (!range.sort_options_valid()) return etcd::errors::kInvalidSortOption.status();
  return Status();
}

Status validate(const apply::PutView& put) {
  if (put.key.empty()) return etcd::errors::kEmptyKey.status();
  if (put.ignore_value && !put.value.empty()) return etcd::errors::kValueProvided.status();
  if (put.ignore_lease && put.lease != 0) return etcd::errors::kLeaseProvided.status();
  return Status();
}

Status validate(const apply::DeleteView& del) {
  return del.key.empty() ? etcd::errors::kEmptyKey.status() : Status();
}

Status validate(const TxnRequest& txn, uint64_t max_ops) {
  GATEHOUSE_RETURN_IF_ERROR(validate_shape(txn, max_ops));
  for (const Ops* branch : {&txn.success(), &txn.failure()}) {
    Writes writes;
    GATEHOUSE_RETURN_IF_ERROR(collect(*branch, writes));
  }
  std::optional<std::string_view> deleted_from;
  return keeps_deleted_key(txn, deleted_from) ? etcd::errors::kDuplicateKey.status() : Status();
}

}  // namespace gatehouse::api
