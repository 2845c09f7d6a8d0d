// Whether the members' releases are known to withstand a call (etcd/releases.h). The answer covers
// the connections up to Upstream::last_connection(), and is false if there is none.
//
// Thread: the upstream's loop.
#pragma once

namespace gatehouse::upstream {

class Upstream;

bool withstands_txn_reads(const Upstream& upstream);
bool withstands_auth_status(const Upstream& upstream);
// The same for etcd::has_reliable_progress().
bool reports_progress(const Upstream& upstream);

}  // namespace gatehouse::upstream
