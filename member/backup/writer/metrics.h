// The gatehouse_backup_* metrics.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "common/metrics/metrics.h"

namespace gatehouse::backup {

struct ServiceMetrics {
  ServiceMetrics(metrics::Registry& registry, bool enabled);

  metrics::Gauge revision;
  metrics::Gauge writer;
  metrics::Gauge snapshot_time;
  metrics::Gauge snapshot_failures;
  metrics::Gauge verified_revision;
  metrics::Gauge damage_time;
  metrics::Gauge other_writers;
  metrics::Counter failures;
  // The time of the last restorable point; 0 if there is none.
  std::shared_ptr<std::atomic<uint64_t>> restorable_ms = std::make_shared<std::atomic<uint64_t>>(0);
};

}  // namespace gatehouse::backup
