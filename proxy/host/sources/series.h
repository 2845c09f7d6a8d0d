// Gauges whose labels come and go.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "common/metrics/metrics.h"

namespace gatehouse::sources {

// Makes `counts` the only series of a family with one label. `exported` has those of the last call.
inline void replace_series(const metrics::Family<metrics::Gauge>& family,
                           std::map<std::string, double>& exported,
                           std::map<std::string, double> counts) {
  for (const auto& [label, count] : exported) {
    if (!counts.contains(label)) family.remove({label});
  }
  for (const auto& [label, count] : counts) family.with({label}).set(count);
  exported = std::move(counts);
}

}  // namespace gatehouse::sources
