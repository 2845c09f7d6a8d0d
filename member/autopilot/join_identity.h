// Whether a cluster that a joiner has found is the one that it belongs to. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "member/autopilot/join_policy.h"

namespace gatehouse::autopilot {

// The member that has one of this process's URLs in the peer's list, or null.
const membership::Member* own_entry(const JoinState& state, const PeerView& peer);

// The listed URLs that may be other spellings of this process's own. A member with another name is
// never a candidate, because its stale DNS record may point here.
std::vector<std::string> possible_aliases(const JoinState& state);

// The state in which `aliases` are this process's URLs, and not those of peers.
JoinState with_aliases(JoinState state, const std::vector<std::string>& aliases);

// The cluster is not the one that the flags name. Being dialed proves nothing: the address may have
// belonged to a member of any cluster.
bool is_foreign_cluster(const JoinState& state, uint64_t cluster_id);

// Whether this process's data may be set aside for a copy of the peer's. Damaged data may, unless
// it is known to be from another history. Intact data may only if it is known to be from the same.
bool may_replace_data(const JoinState& state, const PeerView& source);

// The ID of this process's data was removed by the autopilot, not by an operator.
bool was_replaced(const JoinState& state);

}  // namespace gatehouse::autopilot
