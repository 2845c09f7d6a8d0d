// Refuses a start that would lead alone beside the running cluster, where clients of both would get
// different answers. Call it before the peer port listens. Blocks.
#pragma once

#include "common/env/file_system.h"
#include "common/tls/reloading_context.h"
#include "member/membership/cluster.h"
#include "member/options/options.h"
#include "member/raft/options.h"

namespace gatehouse::history {

// Fails if --force-new-cluster was also set at the previous start, and there are other voters.
// Whether they are running does not matter: after an outage, they may only be slower to start.
Status check_force_is_intended(env::FileSystem& files, const member::Options& options,
                               const membership::Cluster& cluster, const raft::Restored& log);

// Durably records whether --force-new-cluster is set. Call it after the force is in the log, so
// that an interrupted force can be repeated, and before the member serves.
Status record_force(env::FileSystem& files, const member::Options& options);

// The latest term in which one of the other members has a leader now, or 0. A force that records
// it lets them see that they have outlived it.
uint64_t term_of_running_cluster(const member::Options& options, const membership::Cluster& cluster,
                                 const raft::Restored& log, const tls::ReloadingContext* dialing);

// Fails if this member is the only voter, and a process of its history answers at its
// registered peer URLs.
Status check_not_a_clone(const member::Options& options, const membership::Cluster& cluster,
                         const tls::ReloadingContext* dialing);

}  // namespace gatehouse::history
