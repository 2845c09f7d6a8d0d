// One step of the Kubernetes workload: writes at a fixed arrival rate, whatever the responses.
#pragma once

#include <cstdint>

#include "common/base/result.h"
#include "tests/bench/gatehouse_bench/kubernetes/api_server.h"
#include "tests/bench/gatehouse_bench/progress.h"

namespace gatehouse::bench::kubernetes {

inline constexpr uint64_t kP99LimitUs = 50'000;

struct Step {
  uint64_t rate = 0;
  Counts counts;
  bool overloaded = false;  // it ended early, because too many writes were waiting
  uint64_t server_cpu_us = 0;
  uint64_t own_cpu_us = 0;

  bool sustained() const {
    return !overloaded && counts.error.ok() && counts.writes.count() > 0 &&
           counts.writes.percentile(99) < kP99LimitUs && counts.events.percentile(99) < kP99LimitUs;
  }
};

// Runs one ApiServer for each of the target's comma-separated endpoints, creates missing objects,
// and blocks until every write and its events have arrived. An error before the load starts is
// returned; a later one, including a lost event, is in Counts::error.
Result<Step> run_step(const Options& options, const TargetOptions& target, uint64_t rate,
                      Progress& progress);

}  // namespace gatehouse::bench::kubernetes
