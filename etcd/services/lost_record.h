// The transaction that changes the record of a lost host (records.h). No I/O. Thread: any.
#pragma once

#include <cstdint>

#include "etcd/services/records.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {

// Replaces `stored`, a "known" or "lost" record, with `host`, or deletes it if `host` is
// empty. With a `lease` the result is a "lost" record, and otherwise a "known" one. The
// transaction does not succeed if the host has returned or its record has changed since it was
// read.
etcdserverpb::TxnRequest replace_lost_record(const ServiceKeys& keys,
                                             const mvccpb::KeyValue& stored, const HostRecord& host,
                                             int64_t lease);

// The ID in a key below ServiceKeys::hosts().
inline std::string host_id_of(const std::string& key) { return key.substr(key.rfind('/') + 1); }

}  // namespace gatehouse::etcd
