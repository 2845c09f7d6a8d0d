// Keeps transactions out of the log that would make etcd 3.6 members diverge.
//
// A 3.6 member that has no client to answer removes the top-level reads of a transaction before it
// checks it. If one of them is denied, or asks for a revision that is not available, that member
// performs the writes while the others reject them.
//
// Thread: the context's.
#pragma once

#include "common/base/status.h"
#include "member/api/context.h"
#include "member/apply/kv_request.h"
#include "proto/rpc.pb.h"

namespace gatehouse::api {

// The error that applying a writing transaction would give now, if it has such a read and the
// cluster may have such members; otherwise OK. This member may lag, so an error is final only after
// a read index. A compaction or write between this check and the entry can still make it fail.
Status precheck_txn(Context& context, const rpc::ServerCall& call,
                    const etcdserverpb::TxnRequest& txn);

// Fails if the effect of a write depends on a damaged record. Such an entry stops this member from
// applying the log, so it is kept out of the log when no intact member may be left to apply it.
Status precheck_damage(Context& context, const apply::PutView& put);
Status precheck_damage(Context& context, const etcdserverpb::TxnRequest& txn,
                       int64_t compared_keys);
// Reads the records that applying the transaction to `view` would need. Fails only for damage.
Status check_records(const mvcc::View& view, const etcdserverpb::TxnRequest& txn);

}  // namespace gatehouse::api
