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
bool compare_item(const mvcc::ReadTxn& state, const Compare& compare, const mvcc::Item& item,
                  Status& damage) {
  const auto stored = [&] {
    if (item.version == 0) return Stored();
    const Result<std::string_view> record = state.record(item);
    if (record.ok()) return parse_stored(*record);
    damage = record.status();
    return Stored();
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

bool compare_holds(const mvcc::ReadTxn& state, const Compare& compare, Status& damage) {
  constexpr size_t kKeysPerStep = 1024;
  std::vector<mvcc::Item> items;
  state.items(compare.key(), compare.range_end(), 0, kKeysPerStep, items);
  if (items.empty()) {
    // What is not there has no value, whatever it is compared with, and zeros else.
    return compare.target() != Compare::VALUE && compare_item(state, compare, mvcc::Item(), damage);
  }
  while (true) {
    for (const mvcc::Item& item : items) {
      if (!compare_item(state, compare, item, damage)) return false;
    }
    if (items.size() < kKeysPerStep) return true;
    const std::string next = std::string(items.back().key) + '\0';
    items.clear();
    state.items(next, compare.range_end(), 0, kKeysPerStep, items);
  }
}

const Ops& branch(const TxnRequest& txn, bool succeeded) {
  return succeeded ? txn.success() : txn.failure();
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

// Appends the part of a TxnResponse's element that precedes `body_size` bytes of response fields.
void append_response_prefix(std::string& out, uint32_t number, int64_t revision, size_t body_size) {
  std::string header;
  etcd::append_header(header, {.revision = revision});
  const size_t size = header.size() + body_size;
  codec::append_tag(out, fields::TxnResponse::kResponses, codec::WireType::kBytes);
  codec::append_varint(out, codec::bytes_field_size(number, size));
  codec::append_tag(out, number, codec::WireType::kBytes);
  codec::append_varint(out, size);
  out += header;
}

// Frames the responses of nested transactions. Their lengths are known only at their ends, so the
// prefixes are inserted in one final pass; inserting each at once would take quadratic time.
class NestedResponses {
 public:
  explicit NestedResponses(std::string& out) : out_(out) {}

  void begin() {
    open_.push_back(prefixes_.size());
    prefixes_.push_back({out_.size(), size(), {}});
  }

  void end() {
    CHECK(!open_.empty());
    Prefix& prefix = prefixes_[open_.back()];
    open_.pop_back();
    // With an empty header, as in etcd.
    append_response_prefix(prefix.bytes, fields::ResponseOp::kResponseTxn, 0,
                           size() - prefix.size_before);
    prefix_bytes_ += prefix.bytes.size();
  }

  void finish() {
    CHECK(open_.empty());
    if (prefixes_.empty()) return;
    std::string framed;
    framed.reserve(size());
    size_t copied = 0;
    for (const Prefix& prefix : prefixes_) {
      framed.append(out_, copied, prefix.offset - copied).append(prefix.bytes);
      copied = prefix.offset;
    }
    out_.swap(framed.append(out_, copied));
  }

 private:
  struct Prefix {
    size_t offset;       // in out_
    size_t size_before;  // size() at begin()
    std::string bytes;
  };

  size_t size() const { return out_.size() + prefix_bytes_; }

  std::string& out_;
  std::vector<Prefix> prefixes_;
  std::vector<size_t> open_;  // indexes into prefixes_
  size_t prefix_bytes_ = 0;
};

// Executes a range, put or delete, and returns the number of its response in a ResponseOp.
uint32_t execute_op(const mvcc::ReadTxn& read, mvcc::WriteTxn* write, const RequestOp& op,
                    Results& results, std::string& body) {
  if (op.has_request_range()) {
    const mvcc::Revision last =
        write != nullptr ? write->last_change() : mvcc::end_of(read.revision());
    results.append_range(read, last, etcd::range_query(op.request_range()), body);
    return fields::ResponseOp::kResponseRange;
  }
  CHECK(write != nullptr);
  if (op.has_request_put()) {
    execute_put(*write, view_of(op.request_put()), results, body);
    return fields::ResponseOp::kResponsePut;
  }
  CHECK(op.has_request_delete_range());
  const etcdserverpb::DeleteRangeRequest& del = op.request_delete_range();
  execute_delete(*write, DeleteView{del.key(), del.range_end(), del.prev_kv()}, results, body);
  return fields::ResponseOp::kResponseDeleteRange;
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
  std::vector<const RequestOp*> pending;  // the next one is last
  const auto enter = [&](const TxnRequest& txn) {
    const bool succeeded =
        std::all_of(txn.compare().begin(), txn.compare().end(),
                    [&](const Compare& compare) { return compare_holds(state, compare, damage_); });
    const Ops& ops = branch(txn, succeeded);
    for (int i = ops.size(); i-- > 0;) pending.push_back(&ops.Get(i));
    return succeeded;
  };
  succeeded_ = enter(txn_);
  steps_.clear();
  steps_.reserve(pending.size());
  while (!pending.empty()) {
    Step step{pending.back(), false};
    pending.pop_back();
    if (step.op != nullptr && step.op->has_request_txn()) {
      pending.push_back(nullptr);
      step.succeeded = enter(step.op->request_txn());
    }
    steps_.push_back(step);
  }
}

Status TxnRun::check(const mvcc::ReadTxn& state, const LeaseExists& exists) const {
  GATEHOUSE_RETURN_IF_ERROR(damage_);
  for (const Step& step : steps_) {
    if (step.op == nullptr) continue;
    if (step.op->has_request_range()) {
      GATEHOUSE_RETURN_IF_ERROR(check_range(state, step.op->request_range().revision()));
    } else if (step.op->has_request_put()) {
      GATEHOUSE_RETURN_IF_ERROR(check_put(state, view_of(step.op->request_put()), exists));
    }
  }
  return Status();
}

void TxnRun::execute(const mvcc::ReadTxn& read, mvcc::WriteTxn* write, Results& results,
                     std::string& fields) {
  using etcd::fields::TxnResponse;
  codec::append_bool_field(fields, TxnResponse::kSucceeded, succeeded_);
  NestedResponses nested(fields);
  std::string body;
  for (const Step& step : steps_) {
    if (step.op == nullptr) {
      nested.end();
    } else if (step.op->has_request_txn()) {
      nested.begin();
      codec::append_bool_field(fields, TxnResponse::kSucceeded, step.succeeded);
    } else if (step.op->request_case() == RequestOp::REQUEST_NOT_SET) {
      // Validation keeps this out of the log.
      codec::append_bytes_field(fields, TxnResponse::kResponses, {});
    } else {
      if (step.op->has_request_range()) ++ranges_;
      body.clear();
      const uint32_t number = execute_op(read, write, *step.op, results, body);
      append_response_prefix(fields, number, read.revision(), body.size());
      fields += body;
    }
  }
  nested.finish();
}

}  // namespace gatehouse::apply
