// What a request costs beyond its size. A few kilobytes can ask for millions of comparisons or for
// a copy of hundreds of large values, and every member would pay for that while it applies the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/status.h"
#include "member/mvcc/store.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

// As the store is now, assuming the heavier branch where only one runs.
struct TxnWeight {
  size_t operation_bytes = 0;  // the memory of decoded operations and their pending reads
  size_t rewritten_bytes = 0;  // of the records that puts with ignore_value write again
  int64_t compared_keys = 0;   // in the ranges of compares
  int64_t widest_compare = 0;
};

TxnWeight weight_of(const mvcc::ReadTxn& state, const etcdserverpb::TxnRequest& txn);

// ResourceExhausted for a transaction that is too heavy to go through the log.
Status check_weight(const TxnWeight& weight);

// ResourceExhausted if the client memory has no room for a decoded transaction. The error says
// whether a retry can help.
Status check_room(size_t operation_bytes, size_t request_bytes);

// Refuses a canonically encoded TxnRequest that would be costly to decode and then be refused for
// the number of its operations. Decoding can take forty times the size of a request.
Status check_encoded_txn(std::string_view txn, uint64_t max_ops);

}  // namespace gatehouse::api
