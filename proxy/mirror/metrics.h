// Metrics of the mirrors. Names and labels are API.
#pragma once

#include <vector>

#include "common/metrics/metrics.h"
#include "proxy/mirror/forwarded.h"

namespace gatehouse::mirror {

// Made once, shared by all loops.
struct Metrics {
  explicit Metrics(metrics::Registry& registry)
      : answered(registry.counter_family(
            "gatehouse_proxy_cache_requests_total",
            "Range requests by result: hit (served by a mirror), stale_wait (served after the "
            "mirror caught up), miss (sent to a member), joined (shared a call with other "
            "requests), bypass (not eligible for a mirror).",
            {"result"})),
        hit(answered.with({"hit"})),
        stale_wait(answered.with({"stale_wait"})),
        miss(answered.with({"miss"})),
        joined(answered.with({"joined"})),
        bypass(answered.with({"bypass"})),
        served_bytes(
            registry.counter("gatehouse_proxy_cache_served_bytes_total",
                             "Bytes of the responses and events that clients received from "
                             "a mirror or from a shared call.")),
        probes(registry.counter("gatehouse_proxy_revision_probes_total",
                                "Calls to members for shared gets, proofs and revision probes.")),
        proofs(registry.counter("gatehouse_proxy_cache_proofs_total",
                                "Proofs that mirrors made of themselves: periodically, after a "
                                "watch caught up, or after a read's proof was inconclusive.")),
        lost_events(registry.counter(
            "gatehouse_proxy_cache_lost_events_total",
            "Times a mirror or a template's copy was found to be wrong because its watch had "
            "lost an event.")),
        authorizations(registry.counter("gatehouse_proxy_authorizations_total",
                                        "Permission checks sent to members, one per batch of "
                                        "mirrored reads with the same token.")),
        reloads(
            registry.counter("gatehouse_proxy_cache_reloads_total",
                             "Completed loads of a mirror, except the first of an automatic one.")),
        comparisons(registry.counter("gatehouse_proxy_cache_comparisons_total",
                                     "Times a mirror was compared with the cluster because no "
                                     "connection to a member had survived.")),
        histories_lost(registry.counter("gatehouse_proxy_cache_history_changes_total",
                                        "Times a mirror was found to differ from the cluster's "
                                        "history, as after a restore.")),
        resumes(registry.counter("gatehouse_proxy_cache_watch_resumes_total",
                                 "Upstream watches resumed after an interruption.")),
        events_in(registry.counter("gatehouse_proxy_watch_events_in_total",
                                   "Events that mirrors received from members.")),
        events_out(registry.counter("gatehouse_proxy_watch_events_out_total",
                                    "Events sent to watchers from mirrors.")),
        watchers(registry.up_down_counter_family(
            "gatehouse_proxy_watchers", "Watchers, by where their events come from.", {"source"})),
        mirror_watchers(watchers.with({"mirror"})),
        member_watchers(watchers.with({"member"})),
        slow_left(registry.counter(
            "gatehouse_proxy_slow_watchers_moved_total",
            "Watchers moved to a member because they fell behind a mirror's history.")),
        upstream_watches(registry.up_down_counter("gatehouse_proxy_upstream_watches",
                                                  "Upstream watches that feed mirrors.")),
        made(registry.counter_family(
            "gatehouse_proxy_mirrors_made_total",
            "Mirrors created by --mirror-by-use, by cause: reads or watchers.", {"origin"})),
        dropped(registry.counter_family(
            "gatehouse_proxy_mirrors_dropped_total",
            "Automatic mirrors dropped, by reason: idle (unused), hot (costs more than it saves), "
            "large (over the size limit), room (evicted for a busier one), denied (neither the "
            "proxy nor the client may read all of it), credentials (those that fed it no longer "
            "apply), history (its watch cannot resume), old (the members' release).",
            {"reason"})),
        unshared(registry.counter_family(
            "gatehouse_proxy_unshared_watches_total",
            "Times that watchers of one range could not share a watch, by reason: client (its "
            "library is not known to log in again), old (the members' release).",
            {"reason"})),
        unshared_by_client(unshared.with({"client"})),
        unshared_by_release(unshared.with({"old"})),
        copies_failed(registry.counter("gatehouse_proxy_mirror_copies_failed_total",
                                       "Mirrors that could not be written to --mirror-dir, or read "
                                       "from there.")),
        keepalives_in(registry.counter("gatehouse_proxy_lease_keepalives_in_total",
                                       "Keep-alives from clients.")),
        keepalives_out(registry.counter("gatehouse_proxy_lease_keepalives_out_total",
                                        "Keep-alives sent to members.")),
        probe_seconds(registry.histogram("gatehouse_proxy_linearizable_wait_seconds",
                                         "How long a linearizable read waited until a mirror could "
                                         "answer it.",
                                         metrics::exponential_buckets(0.0001, 2, 16))),
        cache_hits(registry.up_down_counter("etcd_grpc_proxy_cache_hits_total",
                                            "Total number of cache hits")),
        cache_misses(registry.up_down_counter("etcd_grpc_proxy_cache_misses_total",
                                              "Total number of cache misses")),
        events_coalescing(registry.counter("etcd_grpc_proxy_events_coalescing_total",
                                           "Total number of events coalescing")),
        watchers_coalescing(registry.up_down_counter("etcd_grpc_proxy_watchers_coalescing_total",
                                                     "Total number of current watchers "
                                                     "coalescing")) {
    const metrics::Family<metrics::Counter> by_reason = registry.counter_family(
        "gatehouse_proxy_cache_forwarded_total",
        "Range requests that no mirror served, by reason. See docs/caching.md.", {"reason"});
    for (const std::string_view name : kForwardedNames) forwarded.push_back(by_reason.with({name}));
  }

  metrics::Family<metrics::Counter> answered;
  metrics::Counter hit, stale_wait, miss, joined, bypass;
  std::vector<metrics::Counter> forwarded;  // by Forwarded
  metrics::Counter served_bytes;
  metrics::Counter probes;
  metrics::Counter proofs;
  metrics::Counter lost_events;
  metrics::Counter authorizations;
  metrics::Counter reloads;
  metrics::Counter comparisons;
  metrics::Counter histories_lost;
  metrics::Counter resumes;
  metrics::Counter events_in;
  metrics::Counter events_out;
  metrics::Family<metrics::UpDownCounter> watchers;
  metrics::UpDownCounter mirror_watchers, member_watchers;
  metrics::Counter slow_left;
  metrics::UpDownCounter upstream_watches;
  metrics::Family<metrics::Counter> made, dropped, unshared;
  metrics::Counter unshared_by_client, unshared_by_release;
  metrics::Counter copies_failed;
  metrics::Counter keepalives_in, keepalives_out;
  metrics::Histogram probe_seconds;

  // Of etcd's proxy, with its types; etcd_grpc_proxy_cache_keys_total is computed (proxy.cc).
  metrics::UpDownCounter cache_hits, cache_misses;
  metrics::Counter events_coalescing;
  metrics::UpDownCounter watchers_coalescing;
};

}  // namespace gatehouse::mirror
