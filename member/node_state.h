// NodeState: what the Raft side and the client side of a Node share. It outlives both.
#pragma once

#include <memory>

#include "common/env/background_pool.h"
#include "etcd/gateway/gateway.h"
#include "member/admin/router.h"
#include "member/autopilot/journal.h"
#include "member/debug_pages.h"
#include "member/environment.h"
#include "member/listeners.h"
#include "member/metrics.h"
#include "member/peers/metrics.h"
#include "member/state_machine.h"
#include "member/usage/service.h"

namespace gatehouse::member {

struct NodeState {
  const Options& options;
  Environment& environment;
  const log::Logger logger;
  const autopilot::Disk disk = environment.disk();

  metrics::Registry registry{};
  Metrics metrics{registry};
  const ClusterMetrics cluster_metrics{registry};
  const replica::Metrics replica_metrics{registry};
  const lease::Metrics lease_metrics{registry};
  const mvcc::Metrics mvcc_metrics{registry};
  const watch::WatchMetrics watch_metrics{registry};
  const admin::Metrics admin_metrics{registry};
  const gateway::Metrics gateway_metrics{registry, "gatehouse_rest"};
  const std::shared_ptr<usage::MemberUsage> usage = std::make_shared<usage::MemberUsage>();

  StateMachine state{options,
                     disk.files,
                     environment.entropy(),
                     {metrics, lease_metrics, mvcc_metrics, watch_metrics},
                     logger};
  TlsContexts tls{};
  // NOLINTNEXTLINE(readability-redundant-member-init): the aggregate's initializer omits it.
  env::BackgroundThreads background{};
  autopilot::Journal journal{registry, options.autopilot, logger};
  debug::Pages pages{debug_pages()};
};

}  // namespace gatehouse::member
