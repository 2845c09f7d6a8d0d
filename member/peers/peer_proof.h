// Checks that the server at a peer's remembered address is that peer, before anything else is sent.
//
// IDs prove nothing: clusters with the same configuration have the same ones, and etcd ignores them
// in requests about leases. Certificates may be shared. The server must therefore report a random
// ID that this member knows: that of the history, or of the peer's data directory. etcd has
// neither, so it is reached only at an address that DNS currently gives.
#pragma once

#include "common/net/tcp_dialer.h"
#include "member/membership/cluster.h"
#include "member/membership/history_record.h"
#include "member/transport/identity.h"

namespace gatehouse::member {

// Whether `report` is from the member `peer_id` of the cluster that `own` belongs to.
bool proves_peer(const membership::HistoryRecord& own, uint64_t peer_id,
                 const membership::HistoryReport& report);

// For a dialer whose addresses are peer URLs of `cluster`; any other address fails the check. The
// request names `self`, so that a peer that has lost its data does not found another cluster.
// `executor` and `cluster` outlive the dialer.
net::ServerCheck peer_check(env::Executor& executor, const membership::Cluster& cluster,
                            const transport::Identity& self);

}  // namespace gatehouse::member
