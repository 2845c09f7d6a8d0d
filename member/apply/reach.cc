#include "member/apply/reach.h"

#include <vector>

#include "etcd/canonical/stored.h"
#include "etcd/fields.h"
#include "etcd/range_query.h"
#include "member/apply/kv_request.h"
#include "member/mvcc/range.h"

namespace gatehouse::apply {

namespace {

namespace fields = etcd::fields;

int64_t delete_reach(const mvcc::ReadTxn& state, std::string_view bytes) {
  DeleteView del;
  if (!parse_delete(bytes, del)) return 0;
  return mvcc::reach(state, {.key = del.key, .range_end = del.end});
}

int64_t compare_reach(const mvcc::ReadTxn& state, std::string_view bytes) {
  etcd::RangeQuery query;
  canonical::StoredFields field(bytes);
  while (field.next()) {
    if (field.number() == fields::Compare::kKey && field.is_bytes()) query.key = field.bytes();
    if (field.number() == fields::Compare::kRangeEnd && field.is_bytes())
      query.range_end = field.bytes();
  }
  return mvcc::reach(state, query);
}

// Of a RequestOp. A nested transaction is added to `nested` instead.
int64_t op_reach(const mvcc::ReadTxn& state, std::string_view bytes,
                 std::vector<std::string_view>& nested) {
  canonical::StoredFields field(bytes);
  if (!field.next() || !field.is_bytes()) return 0;
  etcd::RangeQuery query;
  switch (field.number()) {
    case fields::RequestOp::kRequestRange:
      return etcd::parse_range_request(field.bytes(), query) ? mvcc::reach(state, query) : 0;
    case fields::RequestOp::kRequestDeleteRange:
      return delete_reach(state, field.bytes());
    case fields::RequestOp::kRequestTxn:
      nested.push_back(field.bytes());
      return 0;
    default:
      return 0;
  }
}

int64_t level_reach(const mvcc::ReadTxn& state, std::string_view txn,
                    std::vector<std::string_view>& nested) {
  int64_t keys = 0;
  canonical::StoredFields field(txn);
  while (field.next()) {
    if (!field.is_bytes()) continue;
    switch (field.number()) {
      case fields::TxnRequest::kCompare:
        keys += compare_reach(state, field.bytes());
        break;
      case fields::TxnRequest::kSuccess:
      case fields::TxnRequest::kFailure:
        keys += op_reach(state, field.bytes(), nested);
        break;
      default:
        break;
    }
  }
  return keys;
}

}  // namespace

int64_t txn_reach(const mvcc::ReadTxn& state, std::string_view txn) {
  std::vector<std::string_view> nested;
  int64_t keys = level_reach(state, txn, nested);
  for (size_t i = 0; i < nested.size(); ++i) keys += level_reach(state, nested[i], nested);
  return keys;
}

int64_t reach(const mvcc::ReadTxn& state, const lease::Lessor& lessor, const Request& request) {
  switch (request.kind) {
    case Kind::kDeleteRange:
      return delete_reach(state, request.body);
    case Kind::kTxn:
      return txn_reach(state, request.body);
    case Kind::kLeaseRevoke: {
      canonical::StoredFields field(request.body);
      if (!field.next() || field.number() != 1 || !field.is_varint()) return 0;
      return static_cast<int64_t>(lessor.count_keys(field.int64(), kManyKeys + 1));
    }
    default:
      return 0;
  }
}

}  // namespace gatehouse::apply
