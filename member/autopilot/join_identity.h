// Whether a cluster that a joiner has found is the one that it belongs to. Pure.
#pragma once

#include <cstdint>

#include "member/autopilot/join_policy.h"

namespace gatehouse::autopilot {

// The member that has one of this process's URLs in the peer's list, or null.
const membership::Member* own_entry(const JoinState& state, const PeerView& peer);

// The cluster is not the one that the flags name. Being dialed proves nothing: the address may have
// belonged to a member of any cluster.
bool is_foreign_cluster(const JoinState& state, uint64_t cluster_id);

// Whether this process's data may be set aside for a copy of the peer's. Damaged data may, unless
// it is known to be from another history. Intact data may only if it is known to be from the same.
bool may_replace_data(const JoinState& state, const PeerView& source);

// The ID of this process's data was removed by the autopilot, not by an operator.
bool was_replaced(const JoinState& state);

}  // namespace gatehouse::autopilot
