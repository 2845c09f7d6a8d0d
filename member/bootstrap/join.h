// What a first start asks of other members, before anything is written: whom it joins, or whether
// it was part of this cluster before.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/log/log.h"
#include "common/tls/reloading_context.h"
#include "member/bootstrap/backup_guard.h"
#include "member/membership/initial_cluster.h"
#include "member/membership/members.h"
#include "member/options/options.h"

namespace gatehouse::member {

struct RunningCluster {
  uint64_t id = 0;
  // With the ids they have there, and the names given by --initial-cluster.
  std::vector<membership::Member> members;
};

// --initial-cluster-state=existing. Errors in etcd's words: nobody answers, the members are others
// than `initial` says, their version is not one to go with. kDataLoss: this member has run before.
// Blocks, and retries for 10 s if nobody answers, and for 30 s if a name does not resolve.
Result<RunningCluster> find_running_cluster(const Options& options,
                                            const membership::InitialCluster& initial,
                                            const tls::ReloadingContext* dialing,
                                            const log::Logger& logger);

// Fails if the cluster at these peer URLs is too old or too new to join. Blocks.
Status check_cluster_version(const Options& options, const std::vector<std::string>& urls,
                             const tls::ReloadingContext* dialing, const log::Logger& logger);

// --initial-cluster-state=new: a member of this id that has served already has lost its data, and
// must not vote a second time. Members that do not answer count as not yet started.
Status check_not_bootstrapped(const Options& options, const membership::InitialCluster& initial,
                              uint64_t id, const tls::ReloadingContext* dialing);

// --initial-cluster-state=new, without the autopilot: the guard's refusal, unless this founder is
// only late, and the others already run the cluster. Blocks, for up to 10 s longer than the guard.
Status check_may_found(const Options& options, const std::vector<membership::Member>& founders,
                       const BackupGuard& guard, const tls::ReloadingContext* dialing);

// Gives each member of a running cluster the name of the one entry of `initial` that has the same
// peer URLs. Fails unless that uses every entry once.
Result<std::vector<membership::Member>> match_members(const membership::InitialCluster& initial,
                                                      std::vector<membership::Member> running,
                                                      const membership::Resolve& resolve);

}  // namespace gatehouse::member
