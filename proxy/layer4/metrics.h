// Metrics of the layer-4 gateway. Names and labels are API.
#pragma once

#include "common/metrics/metrics.h"

namespace gatehouse::layer4 {

// Made once, shared by all loops.
struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : connections(registry.counter_family("gatehouse_gateway_connections_total",
                                            "Client connections forwarded to a member.",
                                            {"endpoint"})),
        dial_failures(registry.counter_family("gatehouse_gateway_dial_failures_total",
                                              "Failed attempts to connect to a member.",
                                              {"endpoint"})),
        open(registry.up_down_counter("gatehouse_gateway_connections", "Open client connections.")),
        refused(registry.counter("gatehouse_gateway_connections_refused_total",
                                 "Client connections closed because no member was reachable.")),
        idle(registry.counter("gatehouse_gateway_connections_idle_total",
                              "Connections closed by --idle-timeout.")),
        received(registry.counter("gatehouse_gateway_received_bytes_total",
                                  "Bytes from clients to members.")),
        sent(registry.counter("gatehouse_gateway_sent_bytes_total",
                              "Bytes from members to clients.")) {}

  metrics::Family<metrics::Counter> connections;
  metrics::Family<metrics::Counter> dial_failures;
  metrics::UpDownCounter open;
  metrics::Counter refused;
  metrics::Counter idle;
  metrics::Counter received;
  metrics::Counter sent;
};

}  // namespace gatehouse::layer4
