#include "member/apply/txn.h"

#include <algorithm>
#include <compare>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/range_query.h"
#include "etcd/response_header.h"
#include "member/apply/put.h"
#include "member/apply/record.h"

namespace gatehouse::apply {

namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
namespace fields = etcd::fields;
using Ops = google::protobuf::RepeatedPtrField<RequestOp>;

bool holds(Compare::CompareResult wanted, std::strong_ordering order) {
  switch (wanted) {
    case Compare::EQUAL:
      return order == 0;
    case Compare::NOT_EQUAL:
      return order != 0;
    case Compare::GREATER:
      return order > 0;
    case Compare::LESS:
      return order < 0;
    default:
      return true;  // a result of a later version: etcd takes it for fulfilled
  }
}

// Of a key that is there, or of none: a default Item.
bool compare_item(const mvcc::ReadTxn& state, const Compare& compare, const mvcc::Item& item) {
  const auto stored = [&] {
    return item.version == 0 ? Stored() : parse_stored(state.record(item.modified));
  };
  switch (compare.target()) {
    case Compare::VERSION:
      return holds(compare.result(), item.version <=> compare.version());
    case Compare::CREATE:
      return holds(compare.result(), item.created <=> compare.create_revision());
    case Compare::MOD:
      return holds(compare.result(), item.modified.main <=> compare.mod_revision());
    case Compare::VALUE:
      return holds(compare.result(), stored().value <=> std::string_view(compare.value()));
    case Compare::LEASE:
      return holds(compare.result(), stored().lease <=> compare.lease());
    default:
      // A target of a later version: etcd compares nothing with nothing.
      return holds(compare.result(), std::strong_ordering::equal);
  }
}

bool compare_holds(const mvcc::ReadTxn& state, const Compare& compare) {
  std::vector<mvcc::Item> items;
  state.items(compare.key(), compare.range_end(), 0, 0, items);
  if (items.empty()) {
    // What is not there has no value, whatever it is compared with, and zeros else.
    return compare.target() != Compare::VALUE && compare_item(state, compare, mvcc::Item());
  }
  for (const mvcc::Item& item : items) {
    if (!compare_item(state, compare, item)) return false;
  }
  return true;
}

const Ops& branch(const TxnRequest& txn, bool succeeded) {
  return succeeded ? txn.success() : txn.failure();
}

void decide(const mvcc::ReadTxn& state, const TxnRequest& txn, std::vector<bool>& path) {
  bool succeeded = true;
  for (const Compare& compare : txn.compare()) {
    if (!compare_holds(state, compare)) {
      succeeded = false;
      break;
    }
  }
  path.push_back(succeeded);
  for (const RequestOp& op : branch(txn, succeeded)) {
    if (op.has_request_txn()) decide(state, op.request_txn(), path);
  }
}

PutView view_of(const etcdserverpb::PutRequest& put) {
  return PutView{.key = put.key(),
                 .value = put.value(),
                 .lease = put.lease(),
                 .prev_kv = put.prev_kv(),
                 .ignore_value = put.ignore_value(),
                 .ignore_lease = put.ignore_lease()};
}

// Stricter than a range of its own, to which any revision below 0 is the newest.
Status check_range(const mvcc::ReadTxn& state, int64_t revision) {
  if (revision < 0 && revision < state.compacted()) return etcd::errors::kCompacted.status();
  return state.check_revision(revision);
}

Status check(const mvcc::ReadTxn& state, const LeaseExists& exists, const TxnRequest& txn,
             const std::vector<bool>& path, size_t& next) {
  for (const RequestOp& op : branch(txn, path[next++])) {
    if (op.has_request_range()) {
      GATEHOUSE_RETURN_IF_ERROR(check_range(state, op.request_range().revision()));
    } else if (op.has_request_put()) {
      GATEHOUSE_RETURN_IF_ERROR(check_put(state, view_of(op.request_put()), exists));
    } else if (op.has_request_txn()) {
      GATEHOUSE_RETURN_IF_ERROR(check(state, exists, op.request_txn(), path, next));
    }
  }
  return Status();
}

void execute(const mvcc::ReadTxn& read, mvcc::WriteTxn* write, const TxnRequest& txn,
             const std::vector<bool>& path, size_t& next, Results& results, std::string& out,
             uint64_t& ranges) {
  const bool succeeded = path[next++];
  codec::append_bool_field(out, fields::TxnResponse::kSucceeded, succeeded);
  std::string body;      // of the operation's response, after its header
  std::string response;  // that header
  std::string op_bytes;  // the ResponseOp up to the body
  for (const RequestOp& op : branch(txn, succeeded)) {
    body.clear();
    response.clear();
    op_bytes.clear();
    uint32_t number = 0;
    switch (op.request_case()) {
      case RequestOp::kRequestRange: {
        number = fields::ResponseOp::kResponseRange;
        ++ranges;
        const mvcc::Revision last =
            write != nullptr ? write->last_change() : mvcc::end_of(read.revision());
        results.append_range(read, last, etcd::range_query(op.request_range()), body);
        etcd::append_header(response, {.revision = read.revision()});
        break;
      }
      case RequestOp::kRequestPut:
        number = fields::ResponseOp::kResponsePut;
        CHECK(write != nullptr);
        execute_put(*write, view_of(op.request_put()), results, body);
        etcd::append_header(response, {.revision = write->revision()});
        break;
      case RequestOp::kRequestDeleteRange: {
        number = fields::ResponseOp::kResponseDeleteRange;
        CHECK(write != nullptr);
        const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
        execute_delete(*write, DeleteView{del.key(), del.range_end(), del.prev_kv()}, results,
                       body);
        etcd::append_header(response, {.revision = write->revision()});
        break;
      }
      case RequestOp::kRequestTxn:
        number = fields::ResponseOp::kResponseTxn;
        execute(read, write, op.request_txn(), path, next, results, body, ranges);
        etcd::append_header(response, {});  // without anything, as etcd has it
        break;
      case RequestOp::REQUEST_NOT_SET:
        break;  // refused before it was proposed; an empty response if it came all the same
    }
    if (number != 0) {
      codec::append_tag(op_bytes, number, codec::WireType::kBytes);
      codec::append_varint(op_bytes, response.size() + body.size());
      op_bytes += response;
    }
    codec::append_tag(out, fields::TxnResponse::kResponses, codec::WireType::kBytes);
    codec::append_varint(out, op_bytes.size() + body.size());
    out += op_bytes;
    out += body;
  }
}

template <typename Predicate>
bool every_op(const TxnRequest& txn, const Predicate& predicate) {
  return std::all_of(txn.success().begin(), txn.success().end(), predicate) &&
         std::all_of(txn.failure().begin(), txn.failure().end(), predicate);
}

}  // namespace

bool is_read_only(const TxnRequest& txn) {
  return every_op(txn, [](const RequestOp& op) { return op.has_request_range(); });
}

bool is_serializable(const TxnRequest& txn) {
  return every_op(txn, [](const RequestOp& op) {
    return op.has_request_range() && op.request_range().serializable();
  });
}

void TxnRun::decide(const mvcc::ReadTxn& state) {
  path_.clear();
  apply::decide(state, txn_, path_);
}

Status TxnRun::check(const mvcc::ReadTxn& state, const LeaseExists& exists) const {
  size_t next = 0;
  return apply::check(state, exists, txn_, path_, next);
}

void TxnRun::execute(const mvcc::ReadTxn& read, mvcc::WriteTxn* write, Results& results,
                     std::string& fields) {
  size_t next = 0;
  apply::execute(read, write, txn_, path_, next, results, fields, ranges_);
}

}  // namespace gatehouse::apply
