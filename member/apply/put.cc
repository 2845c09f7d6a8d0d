#include "member/apply/put.h"

#include <vector>

#include "common/codec/proto_fields.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "member/apply/record.h"
#include "member/backend/cache_only.h"

namespace gatehouse::apply {

namespace {

// Empty if the key has no record. Valid until `state` changes.
Result<std::string_view> find_record(const mvcc::ReadTxn& state, std::string_view key) {
  thread_local std::vector<mvcc::Item> items;
  items.clear();
  state.items(key, {}, 0, 1, items);
  if (items.empty()) return std::string_view();
  return state.record(items.front());
}

}  // namespace

size_t record_size(const mvcc::ReadTxn& state, std::string_view key) {
  const Result<std::string_view> record = find_record(state, key);
  return record.ok() ? record->size() : 0;
}

Status check_put(const mvcc::ReadTxn& state, const PutView& put, const LeaseExists& exists) {
  if (put.lease != 0 && !exists(put.lease)) return etcd::errors::kLeaseNotFound.status();
  if (!put.ignore_value && !put.ignore_lease) return Status();
  if (state.count(put.key, {}, 0) == 0) return etcd::errors::kKeyNotFound.status();
  return find_record(state, put.key).status();
}

void execute_put(mvcc::WriteTxn& txn, const PutView& put, Results& results, std::string& fields) {
  if (put.prev_kv) {
    results.append_previous(txn, put.key, {}, etcd::fields::PutResponse::kPrevKv, fields);
  }
  if (put.ignore_value || put.ignore_lease) {
    const backend::CacheOnly may_wait(false);  // check_put() has just read it
    const Result<std::string_view> record = find_record(txn, put.key);
    // Damaged since check_put(). A transaction cannot be undone, but nothing of it is committed.
    CHECK_MSG(record.ok(), record.status().message());
    const std::string previous(*record);  // a view does not outlive the change
    const Stored kept = parse_stored(previous);
    txn.put(put.key, put.ignore_value ? kept.value : put.value,
            put.ignore_lease ? kept.lease : put.lease);
  } else {
    txn.put(put.key, put.value, put.lease);
  }
}

void execute_delete(mvcc::WriteTxn& txn, const DeleteView& del, Results& results,
                    std::string& fields) {
  using etcd::fields::DeleteRangeResponse;
  std::string previous;
  if (del.prev_kv) {
    results.append_previous(txn, del.key, del.end, DeleteRangeResponse::kPrevKvs, previous);
  }
  codec::append_int64_field(fields, DeleteRangeResponse::kDeleted,
                            txn.delete_range(del.key, del.end));
  fields += previous;
}

}  // namespace gatehouse::apply
