// One put or delete on an open transaction, alone or as an operation of a transaction.
#pragma once

#include <string>
#include <string_view>

#include "common/base/status.h"
#include "member/apply/kv_request.h"
#include "member/apply/txn.h"
#include "member/mvcc/store.h"

namespace gatehouse::apply {

// The key's current record, or empty if it has none. Valid until `state` changes.
std::string_view find_record(const mvcc::ReadTxn& state, std::string_view key);

// What has to hold before anything is written: kInvalidArgument (an absent key cannot keep its
// value or lease), kNotFound (no such lease).
Status check_put(const mvcc::ReadTxn& state, const PutView& put, const LeaseExists& exists);

// check_put() held. Both append the response's fields after the header.
void execute_put(mvcc::WriteTxn& txn, const PutView& put, Results& results, std::string& fields);
void execute_delete(mvcc::WriteTxn& txn, const DeleteView& del, Results& results,
                    std::string& fields);

}  // namespace gatehouse::apply
