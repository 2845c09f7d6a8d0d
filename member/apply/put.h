// One put or delete on an open transaction, alone or as an operation of a transaction.
#pragma once

#include <string>
#include <string_view>

#include "common/base/status.h"
#include "member/apply/kv_request.h"
#include "member/apply/txn.h"
#include "member/mvcc/store.h"

namespace gatehouse::apply {

// The size of the key's current record; 0 if it has none or it is damaged.
size_t record_size(const mvcc::ReadTxn& state, std::string_view key);

// What has to hold before anything is written: kInvalidArgument (an absent key cannot keep its
// value or lease), kNotFound (no such lease), backend::is_damage() (what is to be kept is damaged).
Status check_put(const mvcc::ReadTxn& state, const PutView& put, const LeaseExists& exists);

// check_put() held. Both append the response's fields after the header.
void execute_put(mvcc::WriteTxn& txn, const PutView& put, Results& results, std::string& fields);
void execute_delete(mvcc::WriteTxn& txn, const DeleteView& del, Results& results,
                    std::string& fields);

}  // namespace gatehouse::apply
