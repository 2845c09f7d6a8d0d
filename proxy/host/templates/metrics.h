// Metrics of the files that are rendered from templates. Names and labels are API.
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::templates {

struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : current(registry.gauge_family(
            "gatehouse_proxy_template_current",
            "Whether the last rendering of a file passed its check and its reload (1).", {"file"})),
        replaced(registry.counter_family("gatehouse_proxy_template_replacements_total",
                                         "Times a rendered file was replaced.", {"file"})) {}

  metrics::Family<metrics::Gauge> current;
  metrics::Family<metrics::Counter> replaced;
};

}  // namespace gatehouse::templates
