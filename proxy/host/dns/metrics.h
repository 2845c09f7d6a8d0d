// Metrics of the names served. Names and labels are API.
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::dns {

struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : requests(registry.counter_family("gatehouse_proxy_dns_requests_total",
                                         "DNS queries answered, by query type and response code.",
                                         {"type", "rcode"})),
        seconds(registry.histogram("gatehouse_proxy_dns_request_duration_seconds",
                                   "How long answering a DNS query took.",
                                   metrics::exponential_buckets(0.000001, 4, 10))),
        dropped(registry.counter("gatehouse_proxy_dns_dropped_total",
                                 "Malformed DNS queries, and responses that could not be sent.")) {}

  metrics::Family<metrics::Counter> requests;
  metrics::Histogram seconds;
  metrics::Counter dropped;
};

}  // namespace gatehouse::dns
