// Metrics of the services of this host. Names and labels are API.
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::agent {

struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : healthy(registry.gauge_family("gatehouse_proxy_service_healthy",
                                      "1 if a local service passes its health check.",
                                      {"service", "service_instance"})),
        changed(registry.gauge_family("gatehouse_proxy_service_changed_timestamp_seconds",
                                      "Unix time of the last change of a local service's health.",
                                      {"service", "service_instance"})),
        drained(registry.gauge_family("gatehouse_proxy_service_drained",
                                      "1 if a local service is drained.",
                                      {"service", "service_instance"})),
        registered(registry.gauge("gatehouse_proxy_services_registered",
                                  "Local services registered in the cluster.")),
        unavailable(registry.gauge("gatehouse_proxy_services_unavailable",
                                   "Local services published as failing or drained.")),
        rejected(registry.gauge("gatehouse_proxy_declarations_rejected",
                                "Errors in the declarations of local services and templates.")),
        lost_by_host(registry.gauge_family("gatehouse_proxy_host_lost_instances",
                                           "Service instances of each lost host in the cluster.",
                                           {"lost_host"})),
        lost_by_service(registry.gauge_family("gatehouse_proxy_service_lost_instances",
                                              "Instances of each service that are on lost hosts.",
                                              {"service"})),
        cluster_instances(registry.gauge_family("gatehouse_proxy_service_cluster_instances",
                                                "Registered instances, on all hosts, of each "
                                                "service that fails here or has lost instances.",
                                                {"service"})) {}

  metrics::Family<metrics::Gauge> healthy;
  metrics::Family<metrics::Gauge> changed;
  metrics::Family<metrics::Gauge> drained;
  metrics::Gauge registered;
  metrics::Gauge unavailable;
  metrics::Gauge rejected;
  metrics::Family<metrics::Gauge> lost_by_host;
  metrics::Family<metrics::Gauge> lost_by_service;
  metrics::Family<metrics::Gauge> cluster_instances;
};

}  // namespace gatehouse::agent
