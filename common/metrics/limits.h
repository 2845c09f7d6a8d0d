// How often each limit on what strangers may send has acted (common/base/limit.h).
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::metrics {

// gatehouse_limits_reached_total{limit="…"}, a series for each from the start. Once per registry.
void add_limits(Registry& registry);

// gatehouse_log_dropped_lines_total. `count` is called from any thread.
void add_dropped_log_lines(Registry& registry, std::function<uint64_t()> count);

}  // namespace gatehouse::metrics
