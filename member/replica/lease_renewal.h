// The waits of a lease renewal at the leader, for requests of clients and of followers alike.
//
// A renewal should see every grant and revocation that was acknowledged before it, so it waits
// until the leader has applied what is committed. But the lease's clock keeps running: a leader
// that lags renews a lease that it knows at once, and every wait ends with the leadership.
//
// Thread: the lane's. Callbacks come from a later turn.
#pragma once

#include "member/lease/lessor.h"
#include "member/replica/lane.h"

namespace gatehouse::replica {

// Whether Lessor::renew() may be called without await_renewable().
bool renewable_now(const Progress& progress, const lease::Lessor& lessor, lease::LeaseId id);
void await_renewable(Lane& lane, const lease::Lessor& lessor, lease::LeaseId id,
                     Lane::ReadDone done);

// For Lessor::Renewed::clear_checkpoint. kAborted: this member no longer leads; renew at the
// leader.
void clear_checkpoint(Lane& lane, lease::LeaseId id, Lane::ReadDone done);

}  // namespace gatehouse::replica
