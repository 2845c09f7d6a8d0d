// Whom a member's cluster begins with, from --initial-cluster and its family.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/result.h"
#include "common/log/log.h"
#include "common/tls/reloading_context.h"
#include "member/membership/initial_cluster.h"
#include "member/membership/members.h"
#include "member/options/options.h"

namespace gatehouse::member {

struct InitialMembers {
  std::vector<membership::Member> members;
  uint64_t joined_cluster = 0;  // its id, when it runs already
};

// From --initial-cluster, DNS or the discovery service. Blocks.
Result<membership::InitialCluster> find_initial_cluster(const Options& options,
                                                        const log::Logger& logger);

// Of a first start. Asks DNS and other members where the flags need it; writes nothing. Errors name
// the flag, or the member that said no. Blocks.
Result<InitialMembers> choose_initial_members(const Options& options,
                                              const tls::ReloadingContext* dialing,
                                              const log::Logger& logger);

// The ID of the cluster that these members found.
uint64_t founded_cluster_id(const std::vector<membership::Member>& founders);
// The same for the members of --initial-cluster, or for the current ones if they are discovered or
// the cluster has outgrown that list.
uint64_t configured_cluster_id(const Options& options, const membership::Members& current);

// Of a later start: the log knows the members, and flags count as long as there is nothing in it.
// DNS is not asked again: a member whose first start ended that early learns from the others, as a
// new one does.
std::vector<membership::Member> members_of_restart(const Options& options);

}  // namespace gatehouse::member
