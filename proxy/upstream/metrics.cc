#include "proxy/upstream/metrics.h"

#include <chrono>
#include <utility>

namespace gatehouse::upstream {

Metrics::Metrics(metrics::Registry& registry)
    : requests(registry.counter_family("gatehouse_proxy_upstream_requests_total",
                                       "Calls to members, by gRPC status code.",
                                       {"endpoint", "code"})),
      duration(
          registry.histogram_family("gatehouse_proxy_upstream_request_duration_seconds",
                                    "Time from sending a unary call to a member to its answer.",
                                    {"endpoint"}, metrics::exponential_buckets(0.0001, 2, 18))),
      in_flight(registry.up_down_counter_family("gatehouse_proxy_upstream_requests_in_flight",
                                                "Calls and streams in flight to members.",
                                                {"endpoint"})),
      healthy(registry.gauge_family("gatehouse_proxy_upstream_healthy",
                                    "1 if the member receives requests, 0 if it is marked down.",
                                    {"endpoint"})),
      ejections(registry.counter_family(
          "gatehouse_proxy_endpoint_ejections_total",
          "Times a member was temporarily ejected after failed calls.", {"endpoint"})),
      alarms(registry.gauge_family("gatehouse_proxy_cluster_alarm",
                                   "Whether the members report this alarm (1) or not (0).",
                                   {"alarm"})),
      retries(registry.counter("gatehouse_proxy_upstream_retries_total",
                               "Calls retried on another member.")),
      retries_refused(
          registry.counter("gatehouse_proxy_upstream_retries_refused_total",
                           "Calls not retried because the retry budget was exhausted.")),
      requests_refused(registry.counter(
          "gatehouse_proxy_upstream_requests_refused_total",
          "Calls rejected because every member had reached --max-requests-per-member.")),
      writes_refused(registry.counter(
          "gatehouse_proxy_quota_refused_writes_total",
          "Writes rejected because their writer would have filled the rest of the quota.")),
      cache_calls(registry.counter(
          "gatehouse_proxy_cache_upstream_requests_total",
          "Calls to members that load, feed or confirm a mirror, or check a reader's permission.")),
      cache_bytes(
          registry.counter("gatehouse_proxy_cache_upstream_bytes_total",
                           "Bytes of the responses and events that members sent to the cache.")),
      queue_wait(registry.histogram(
          "gatehouse_proxy_queue_wait_seconds",
          "Time that a call waited for its turn. Calls that were sent at once are not counted.",
          metrics::exponential_buckets(0.004, 4, 8))) {
  const auto queued = registry.up_down_counter_family(
      "gatehouse_proxy_queue_waiting_calls",
      "Calls that wait in the proxy so that they do not overload the members.", {"kind"});
  for (size_t i = 0; i < queued_calls.size(); ++i) {
    queued_calls[i] = queued.with({queue::name_of(static_cast<queue::Kind>(i))});
  }
}

EndpointMetrics::EndpointMetrics(const Metrics& families, std::string endpoint)
    : families_(families),
      endpoint_(std::move(endpoint)),
      duration_(families.duration.with({endpoint_})),
      in_flight_(families.in_flight.with({endpoint_})),
      ejections_(families.ejections.with({endpoint_})) {}

void EndpointMetrics::on_finished(StatusCode code, uint64_t duration_us) {
  const auto index = static_cast<size_t>(code);
  if (!made_[index]) {
    by_code_[index] = families_.requests.with({endpoint_, status_code_name(code)});
    made_[index] = true;
  }
  by_code_[index].add();
  if (duration_us != 0) duration_.observe(std::chrono::microseconds(duration_us));
  in_flight_.sub();
}

}  // namespace gatehouse::upstream
