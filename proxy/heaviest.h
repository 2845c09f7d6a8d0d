// The heaviest clients and prefixes of each route: keeps their history, and exports it as metrics.
#pragma once

#include <string>

#include "common/env/background_pool.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "proxy/router.h"

namespace gatehouse::proxy {

// Thread: the executor's.
class HistoryUpdates {
 public:
  // Both outlive it.
  HistoryUpdates(env::Executor& executor, const Routes& routes);

 private:
  void update();

  env::Executor& executor_;
  const Routes& routes_;
  env::Timer timer_{executor_, [this] { update(); }};
  env::Lifetime lifetime_;
  env::BackgroundThreads background_{"usage", 1};
};

// In Prometheus's text format. The series change with the traffic, so they are in no registry.
// Thread: any.
std::string heaviest_metrics(const Routes& routes);

}  // namespace gatehouse::proxy
