#include "common/metrics/limits.h"

#include <string>

#include "common/base/limit.h"

namespace gatehouse::metrics {

void add_limits(Registry& registry) {
  for (size_t i = 0; i < kLimitCount; ++i) {
    const auto limit = static_cast<Limit>(i);
    registry.computed_counter("gatehouse_limits_reached_total",
                              "Requests and connections rejected or closed because of a limit.",
                              [limit] { return static_cast<double>(times_reached(limit)); },
                              {{"limit", std::string(limit_name(limit))}});
  }
}

void add_dropped_log_lines(Registry& registry, std::function<uint64_t()> count) {
  registry.computed_counter("gatehouse_log_dropped_lines_total",
                            "Log lines dropped because an output was blocked or failed.",
                            [count = std::move(count)] { return static_cast<double>(count()); });
}

}  // namespace gatehouse::metrics
