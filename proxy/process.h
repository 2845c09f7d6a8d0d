// Process: what the routes and loops of a proxy have in common. Outlives them.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/debug/pages.h"
#include "common/env/background_pool.h"
#include "common/log/log.h"
#include "common/loop/listening_sockets.h"
#include "common/metrics/metrics.h"
#include "common/rpc/health.h"
#include "common/web/browsers.h"
#include "etcd/transcode/transcoder.h"
#include "etcd/usage/audit_log.h"
#include "proxy/debug_pages.h"
#include "proxy/limits/client_limits.h"
#include "proxy/usage/local_clients.h"

namespace gatehouse::proxy {

struct Process {
  Process(log::Logger the_logger, size_t max_body_bytes)
      : logger(std::move(the_logger)), transcoder(max_body_bytes) {}

  const log::Logger logger;
  metrics::Registry registry;
  std::unique_ptr<usage::AuditLog> audit;  // null if it is off
  debug::Pages pages{debug_pages()};
  const transcode::Transcoder transcoder;
  std::optional<limits::ClientLimits> client_limits;  // where there are any
  // What the host adds to /readyz, and to the item of /debug/queues for this loop.
  std::function<std::vector<std::string>()> host_problems;
  std::function<void(const env::Executor& loop, debug::Part& part)> describe_host_queues;
  env::BackgroundThreads background;                  // converts large REST responses
  web::BrowserRules browsers;
  rpc::HealthService health;
  loop::ListeningSockets* sockets = nullptr;
  std::shared_ptr<usage::LocalClients> local_clients;  // also held by background work
  bool has_predecessor = false;  // started by an upgrade
  std::atomic<bool> shutting_down{false};
};

}  // namespace gatehouse::proxy
