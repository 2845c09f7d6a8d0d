// Metrics of the services of this host. Names and labels are API.
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::local_services {

struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : healthy(registry.gauge_family("gatehouse_proxy_service_healthy",
                                      "Whether the checks of a service of this host pass (1).",
                                      {"service", "service_instance"})),
        changed(registry.gauge_family("gatehouse_proxy_service_changed_timestamp_seconds",
                                      "Since when that is so, in seconds since 1970.",
                                      {"service", "service_instance"})),
        drained(registry.gauge_family("gatehouse_proxy_service_drained",
                                      "Whether an operator has taken it out of the cluster (1).",
                                      {"service", "service_instance"})),
        registered(registry.gauge("gatehouse_proxy_services_registered",
                                  "Services of this host that the cluster has.")) {}

  metrics::Family<metrics::Gauge> healthy;
  metrics::Family<metrics::Gauge> changed;
  metrics::Family<metrics::Gauge> drained;
  metrics::Gauge registered;
};

}  // namespace gatehouse::local_services
