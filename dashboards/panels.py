"""The cluster, disk, store and proxy dashboards, and the list of all dashboards. model.py describes the notation."""

import calls
import health
import limits
from model import (
    HEATMAP,
    LINES,
    MEMBER_JOBS,
    NEEDS_GATEHOUSE,
    NEEDS_HISTOGRAM,
    NONE_REPORTED,
    PROXY_JOBS,
    STAT,
    Dashboard,
    Panel,
    lag,
    own_labels,
    quantiles,
    rate,
    requiring,
)
from operations import CERTIFICATES, CLIENT_MEMORY, OPERATIONS
from overview import OVERVIEW

NEEDS_PEERS = "Requires several members"
NEEDS_MIRROR = "Requires --mirror"
NEEDS_SERVICES = "Requires declared services"
NEEDS_GRPC = "Requires gRPC requests"
SERVER_ERRORS = ((f"sum by (grpc_method, grpc_code) ({calls.server_errors('@')}) > 0", "{{grpc_method}} {{grpc_code}}"),)
STATUS_CODES = Panel("Requests by status", LINES, "reqps", ((rate("grpc_server_handled_total", "grpc_code") + " > 0", "{{grpc_code}}"),),
                     "Includes codes that clients cause, such as Canceled when they close a watch.", no_value=NEEDS_GRPC)


def lag_or_zero(metric: str, by: str, while_rising: bool = False) -> str:
    """The instance filter selects the lines, but not the targets that they are compared with."""
    return lag(metric + health.M, metric + "{@}", by, while_rising) + f" or 0 * {metric}{{@}}"


def by_service(aggregation: str, query: str) -> str:
    return f"{aggregation} by (service) ({own_labels(query, 'service')})"


CLUSTER = Dashboard("gatehouse-cluster", "Gatehouse / Cluster", MEMBER_JOBS, (
    ("Leader", (
        Panel("Members up", STAT, "none", (("sum(up{@})", "up"),), "Members whose last scrape succeeded, including those that are waiting to join.", width=4),
        Panel("Members with a leader", STAT, "none", (("sum(etcd_server_has_leader{@})", "with a leader"),),
              "A member without a leader cannot serve writes or linearizable reads.",
              width=4),
        Panel("Leaders", STAT, "none", (("sum(etcd_server_is_leader{@})", "leaders"),),
              "Normally 1. Briefly 2 until a former leader learns of the new one.", width=4),
        Panel("Leader changes in 24 hours", STAT, "none",
              (("max(increase(etcd_server_leader_changes_seen_total{@}[1d]))", "changes"),),
              "Each change pauses writes for about a second.", width=4),
        Panel("Version", STAT, "none", (("count by (server_version) (etcd_server_version{@})", "{{server_version}}"),),
              "Number of members by version.", width=4),
        Panel("Learners", STAT, "none", (("sum(etcd_server_is_learner{@})", "learners"),),
              "Non-voting members.", width=4),
        Panel("Current leader", LINES, "none", (("etcd_server_is_leader{@}", "{{instance}}"),),
              "1 on the leader, 0 on other members."),
        Panel("Leader changes", LINES, "none",
              (("increase(etcd_server_leader_changes_seen_total{@}[$__rate_interval])", "{{instance}}"),),
              "Seen by each member."),
    )),
    ("Raft", (
        Panel("Proposals", LINES, "ops", (
            ("rate(etcd_server_proposals_committed_total{@}[$__rate_interval])", "{{instance}} committed"),
            ("rate(etcd_server_proposals_applied_total{@}[$__rate_interval])", "{{instance}} applied")),
              "Proposals per second committed by the quorum and applied by each member."),
        Panel("Proposals pending and failed", LINES, "short", (
            ("etcd_server_proposals_pending{@}", "{{instance}} pending"),
            ("rate(etcd_server_proposals_failed_total{@}[$__rate_interval])", "{{instance}} failed/s")),
              "A growing backlog indicates a slow disk or network. Proposals fail on leader loss or timeout."),
        Panel("Replication lag", LINES, "short",
              ((lag_or_zero("etcd_server_proposals_committed_total", "job"), "{{instance}}"),),
              "Entries that the cluster committed over two minutes ago and that the member still lacks. "
              "A shorter lag cannot be distinguished from the time between scrapes."),
        Panel("Apply backlog", LINES, "short",
              (("etcd_server_proposals_committed_total{@} - etcd_server_proposals_applied_total{@}", "{{instance}}"),),
              "Entries committed but not yet applied. Above 5000, the member rejects writes with `too many requests`."),
    )),
    ("Peers", requiring(
        NEEDS_PEERS,
        Panel("Peer round-trip time", LINES, "s",
              quantiles("etcd_network_peer_round_trip_time_seconds", "instance, To", "{{instance}} to {{To}}"),
              "The election timeout should be at least ten times this.", (limits.PEER_ROUND_TRIP,)),
        Panel("Peer connections", LINES, "short", (("etcd_network_active_peers{@}", "{{instance}} to {{Remote}}"),),
              "0 means the two members are disconnected."),
        Panel("Peer traffic", LINES, "Bps", (
            (rate("etcd_network_peer_sent_bytes_total", "instance"), "{{instance}} sent"),
            (rate("etcd_network_peer_received_bytes_total", "instance"), "{{instance}} received")), "Raft replication traffic."),
        Panel("Peer send failures", LINES, "short",
              ((rate("etcd_network_peer_sent_failures_total", "instance, To"), "{{instance}} to {{To}}"),),
              "Messages per second that did not reach a peer.", no_value=NONE_REPORTED),
    )),
    ("Clients", (
        Panel("Requests", LINES, "reqps", ((rate("grpc_server_handled_total", "grpc_service, grpc_method")
                                           + " > 0", "{{grpc_service}}/{{grpc_method}}"),),
              "Completed gRPC calls, by method.", no_value=NEEDS_GRPC),
        STATUS_CODES,
        Panel("Failed requests", LINES, "reqps", SERVER_ERRORS, "Server errors, by method and code.", no_value=NONE_REPORTED),
        Panel("Request latency", LINES, "s", ((calls.p99_latency("@", "job"), "{{grpc_method}} p99"),),
              "Latency of unary calls, except those that are slow by design, such as Lock.", (limits.MEMBER_LATENCY,),
              no_value=NEEDS_HISTOGRAM),
        Panel("Client traffic", LINES, "Bps", (
            (rate("etcd_network_client_grpc_sent_bytes_total", "instance"), "{{instance}} sent"),
            (rate("etcd_network_client_grpc_received_bytes_total", "instance"), "{{instance}} received")),
              "gRPC messages, without their framing.", width=24),
    )),
    ("Process", (
        Panel("Memory", LINES, "bytes", (("process_resident_memory_bytes{@}", "{{instance}}"),), "Resident set size."),
        Panel("CPU", LINES, "percentunit", (("rate(process_cpu_seconds_total{@}[$__rate_interval])", "{{instance}}"),),
              "100% is one core."),
        Panel("File descriptors", LINES, "short", (("os_fd_used{@}", "{{instance}} used"), ("os_fd_limit{@}", "{{instance}} limit")),
              "New connections fail at the limit."),
        Panel("Health checks", LINES, "ops", (
            (rate("etcd_server_health_success", "instance"), "{{instance}} healthy"),
            (rate("etcd_server_health_failures", "instance"), "{{instance}} unhealthy")), "Results of /health requests."),
    )),
))


def disk_row(title, metric, tells, alert_limits):
    """A histogram of the disk: where its calls fall, its percentiles against the alerts' limits, and the share of slow calls.

    Grafana's heatmap draws no limits: the line is in the panel beside it, on the same time axis and crosshair."""
    over = (f'1 - sum by (instance) (rate({metric}_bucket{{@,le="0.008"}}[$__rate_interval]))'
            f" / sum by (instance) (rate({metric}_count{{@}}[$__rate_interval]))")
    return (title, (
        Panel(title, HEATMAP, "s", ((f"sum by (le) (increase({metric}_bucket{{@}}[$__rate_interval]))", "{{le}}"),), tells),
        Panel(f"{title} latency", LINES, "s", quantiles(metric, "instance", "{{instance}}"),
              "Estimated from buckets that double in size.", alert_limits),
        Panel(f"{title}: share over 8 ms", LINES, "percentunit", ((over, "{{instance}}"),),
              "Use it to compare disks. A high share slows writes, but is not a fault.", no_value="Requires writes"),
        Panel(f"{title} rate", LINES, "ops", ((rate(f"{metric}_count", "instance"), "{{instance}}"),),
              "Operations per second. Each may cover many proposals."),
    ))


DISK = Dashboard("gatehouse-disk", "Gatehouse / Disk", MEMBER_JOBS, (
    disk_row("WAL fsync", "etcd_disk_wal_fsync_duration_seconds",
             "Every write waits for an fsync on a majority of the members.", limits.WAL_FSYNC),
    disk_row("Backend commit", "etcd_disk_backend_commit_duration_seconds",
             "Database commits, about ten per second under load. They delay writes only when slow.", (limits.BACKEND_COMMIT,)),
    ("Throughput and size", (
        Panel("WAL throughput", LINES, "Bps", (("rate(etcd_disk_wal_write_bytes_total{@}[$__rate_interval])", "{{instance}}"),),
              "Bytes per second appended to the WAL."),
        Panel("Database size", LINES, "bytes", (
            ("etcd_mvcc_db_total_size_in_bytes{@}", "{{instance}} file"),
            ("etcd_mvcc_db_total_size_in_use_in_bytes{@}", "{{instance}} in use")),
              "The gap is the space that defragmentation would reclaim."),
        Panel("Disk stalled", LINES, "none", (("gatehouse_disk_stalled{@}", "{{instance}}"),),
              "1 while the WAL or the database has been blocked for an election timeout.", no_value=NEEDS_GATEHOUSE),
    )),
))

STORE = Dashboard("gatehouse-store", "Gatehouse / Store", MEMBER_JOBS, (
    ("Size", (
        Panel("Keys", STAT, "short", (("max(etcd_debugging_mvcc_keys_total{@})", "keys"),), "Number of keys, excluding old revisions.", width=6),
        Panel("Quota used", STAT, "percentunit",
              (("max(etcd_mvcc_db_total_size_in_bytes{@} / etcd_server_quota_backend_bytes{@})", "used"),),
              "At 100%, writes are rejected until you compact, defragment and disarm the alarm.", (limits.NEAR_QUOTA, limits.QUOTA), width=6),
        Panel("Revision", STAT, "none", (("max(etcd_debugging_mvcc_current_revision{@})", "revision"),),
              "Grows by one with each write.", width=6),
        Panel("Retained revisions", STAT, "short",
              (("max(etcd_debugging_mvcc_current_revision{@} - etcd_debugging_mvcc_compact_revision{@})", "kept"),),
              "Since the last compaction. If this keeps growing, set --auto-compaction-retention.", width=6),
        Panel("Database and quota", LINES, "bytes", (
            ("etcd_mvcc_db_total_size_in_bytes{@}", "{{instance}} file"),
            ("etcd_mvcc_db_total_size_in_use_in_bytes{@}", "{{instance}} in use"),
            ("max(etcd_server_quota_backend_bytes{@})", "quota")), "Database size compared with --quota-backend-bytes."),
        Panel("Keys over time", LINES, "short", (("etcd_debugging_mvcc_keys_total{@}", "{{instance}}"),),
              "A lasting difference between members indicates inconsistent data."),
    )),
    ("Operations", (
        Panel("Puts, deletes, transactions", LINES, "ops", (
            (rate("etcd_mvcc_put_total", "instance"), "{{instance}} put"),
            (rate("etcd_mvcc_delete_total", "instance"), "{{instance}} delete"),
            (rate("etcd_mvcc_txn_total", "instance"), "{{instance}} txn")), "Applied by each member."),
        Panel("Range requests", LINES, "ops", ((rate("etcd_mvcc_range_total", "instance"), "{{instance}}"),),
              "Reads served by each member."),
        Panel("Open read transactions", LINES, "short", (("etcd_mvcc_db_open_read_transactions{@}", "{{instance}}"),),
              "Snapshots, hashes and long reads: while one is open, freed pages cannot be reused."),
        Panel("Put throughput", LINES, "Bps", (("rate(etcd_debugging_mvcc_total_put_size_in_bytes{@}[$__rate_interval])", "{{instance}}"),),
              "Keys and values, before replication."),
    )),
    ("Compaction", (
        Panel("Compaction revision", LINES, "none", (
            ("max(etcd_debugging_mvcc_current_revision{@})", "current"),
            ("max(etcd_debugging_mvcc_compact_revision{@})", "compacted")), "The gap is the history kept."),
        Panel("Keys removed by compaction", LINES, "ops",
              ((rate("etcd_debugging_mvcc_db_compaction_keys_total", "instance"), "{{instance}}"),),
              "Counts key revisions, not distinct keys."),
        Panel("Compaction duration", LINES, "ms",
              (("histogram_quantile(0.99, sum by (instance, le) (rate("
                "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_bucket{@}[$__rate_interval])))",
                "{{instance}} p99"),),
              "Total duration, including pauses between batches.", no_value="Requires a compaction"),
    )),
    ("Watchers", (
        Panel("Watchers and streams", LINES, "short", (
            ("etcd_debugging_mvcc_watcher_total{@}", "{{instance}} watchers"),
            ("etcd_debugging_mvcc_watch_stream_total{@}", "{{instance}} streams")), "Many watchers share a stream."),
        Panel("Slow watchers and pending events", LINES, "short", (
            ("etcd_debugging_mvcc_slow_watcher_total{@}", "{{instance}} slow watchers"),
            ("etcd_debugging_mvcc_pending_events_total{@}", "{{instance}} events")),
              "Watchers that are catching up, and events queued for slow clients."),
        Panel("Watch events", LINES, "ops", ((rate("etcd_debugging_mvcc_events_total", "instance"), "{{instance}}"),),
              "Events sent, counted once per watcher."),
    )),
    ("Leases", (
        Panel("Lease operations", LINES, "ops", tuple(
            (f"sum by (instance) (rate(etcd_debugging_{name}_total{{@}}[$__rate_interval]))", "{{instance}} " + word)
            for name, word in (("lease_granted", "granted"), ("lease_revoked", "revoked"),
                               ("lease_renewed", "renewed"), ("server_lease_expired", "expired"))),
              "Renewals are counted by the leader. A spike in expirations means clients crashed or cannot reach it."),
        Panel("Open leases", LINES, "short",
              (("etcd_debugging_lease_granted_total{@} - etcd_debugging_lease_revoked_total{@}", "{{instance}}"),),
              "Granted less revoked, since the member started. A steady rise is a leak; the proxy's dashboard names the client."),
    )),
))

NAMES_HIDDEN = "A proxy whose clients have credentials exports only its total, as (other). Run gatehousectl top --window 1h there."


def heaviest(metric: str, tables: tuple[str, ...] = ("prefix", "client")) -> tuple[tuple[str, str], ...]:
    """A prefix is summed over all proxies, while a client belongs to one."""
    groups = {"prefix": ("name", "{{name}}"), "client": ("instance, name", "{{name}} at {{instance}}")}
    return tuple((f'topk(10, sum by ({groups[table][0]}) ({metric}{{@,by="{table}"}}))', groups[table][1]) for table in tables)


PROXY = Dashboard("gatehouse-proxy", "Gatehouse / Proxy", PROXY_JOBS, (
    ("Upstream members", (
        Panel("Proxies up", STAT, "none", (("sum(up{@})", "up"),), "Proxies whose last scrape succeeded.", width=6),
        Panel("Minimum healthy members", STAT, "none",
              (("min(sum by (instance, route) (gatehouse_proxy_upstream_healthy{@}))", "members"),),
              "Lowest number of healthy members on any proxy. At 0, it cannot forward requests.", width=6),
        Panel("Retries refused", STAT, "short",
              (("sum(increase(gatehouse_proxy_upstream_retries_refused_total{@}[1h]))", "refused"),),
              "Retries denied by the retry budget in the last hour. Indicates that several members failed at once.", width=6),
        Panel("Version", STAT, "none", (("count by (version) (gatehouse_proxy_build_info{@})", "{{version}}"),),
              "Number of proxies by version.", width=6),
        Panel("Upstream health", LINES, "none",
              ((own_labels("gatehouse_proxy_upstream_healthy{@}", "endpoint"), "{{instance}} to {{endpoint}} {{route}}"),),
              "1: healthy. 0: excluded from load balancing until it recovers."),
        Panel("Retries", LINES, "ops", (
            (rate("gatehouse_proxy_upstream_retries_total", "instance"), "{{instance}} retried"),
            (rate("gatehouse_proxy_upstream_retries_refused_total", "instance"), "{{instance}} refused")),
              "Only calls that were never executed or are idempotent are retried."),
        Panel("Upstream latency", LINES, "s",
              quantiles("gatehouse_proxy_upstream_request_duration_seconds", "endpoint", "{{endpoint}}"),
              "Latency of unary calls by member, across all proxies.", (limits.UPSTREAM_LATENCY,)),
        Panel("Upstream requests", LINES, "reqps", (
            (rate("gatehouse_proxy_upstream_requests_total", "endpoint, code"), "{{endpoint}} {{code}}"),),
              "By member and status code."),
    )),
    ("Requests", (
        Panel("gRPC requests", LINES, "reqps",
              ((rate("grpc_server_handled_total", "grpc_service, grpc_method") + " > 0", "{{grpc_service}}/{{grpc_method}}"),),
              "Client requests by method.", no_value=NEEDS_GRPC),
        STATUS_CODES,
        Panel("Failed gRPC requests", LINES, "reqps", SERVER_ERRORS, "Server errors, by method and code.", no_value=NONE_REPORTED),
        Panel("gRPC latency", LINES, "s",
              (("histogram_quantile(0.99, sum by (grpc_method, le) (rate(grpc_server_handling_seconds_bucket"
                '{@,grpc_type="unary"}[$__rate_interval])))', "{{grpc_method}} p99"),), "Latency of unary calls, measured at the proxy.",
              no_value=NEEDS_GRPC),
        Panel("Requests in flight", LINES, "short", (
            (f"sum by (instance, endpoint) ({own_labels('gatehouse_proxy_upstream_requests_in_flight{@}', 'endpoint')})",
             "{{instance}} to {{endpoint}}"),
            ("sum by (instance) (gatehouse_proxy_rest_requests_in_flight{@})", "{{instance}} REST")),
              "In-flight calls and streams. Watches are long-lived and do not indicate a backlog.", width=24),
        Panel("Waiting calls", LINES, "short",
              (("sum by (instance, kind) (gatehouse_proxy_queue_waiting_calls{@})", "{{instance}} {{kind}}"),),
              "Calls that a proxy holds so that they do not overload the members. Its page /debug/held names the clients."),
        Panel("Time spent waiting", LINES, "s", quantiles("gatehouse_proxy_queue_wait_seconds", "instance", "{{instance}}"),
              "Of the calls that had to wait for their turn.", no_value=NONE_REPORTED),
    )),
    ("Heaviest clients and prefixes", (
        Panel("Bytes written", LINES, "bytes", heaviest("gatehouse_proxy_top_written_bytes"), f"Within the last hour. {NAMES_HIDDEN}"),
        Panel("Writes refused near the quota", LINES, "ops", ((rate("gatehouse_proxy_quota_refused_writes_total", "instance"), "{{instance}}"),),
              "The proxy's log names the directory, the user and the program."),
        Panel("Leases granted", LINES, "short", heaviest("gatehouse_proxy_top_granted_leases", ("client",)),
              f"Within the last hour. {NAMES_HIDDEN}"),
        Panel("Open watches", LINES, "short", heaviest("gatehouse_proxy_top_watches"), NAMES_HIDDEN),
    )),
    ("Mirrors: reads", (
        Panel("Mirror hit ratio", STAT, "percentunit",
              (("sum(rate(gatehouse_proxy_cache_requests_total{@,result=~\"hit|stale_wait\"}[$__rate_interval]))"
                " / sum(rate(gatehouse_proxy_cache_requests_total{@}[$__rate_interval]))", "answered"),),
              "Share of all range requests. The rest went to members.", width=6,
              no_value="Requires reads"),
        Panel("Unavailable mirrors", STAT, "none",
              (("sum(1 - gatehouse_proxy_cache_serving{@})", "not serving"),),
              "Their reads and watches go to members until the mirror is loaded.", width=6, no_value=NEEDS_MIRROR),
        Panel("Total mirrored keys", STAT, "short", (("sum(etcd_grpc_proxy_cache_keys_total{@})", "keys"),),
              "Total across all proxies.", width=6),
        Panel("Mirror memory", STAT, "bytes", (("sum(gatehouse_proxy_cache_bytes{@})", "bytes"),),
              "Approximate total across all proxies.", width=6),
        Panel("Range requests by source", LINES, "reqps",
              ((rate("gatehouse_proxy_cache_requests_total", "result"), "{{result}}"),),
              "hit: served from a mirror. stale_wait: served after the mirror caught up. miss: forwarded to a member. "
              "joined: shared a call with other requests. bypass: not eligible for a mirror."),
        Panel("Linearizable read wait time", LINES, "s",
              quantiles("gatehouse_proxy_linearizable_wait_seconds", "instance", "{{instance}}"),
              "Time until the mirror reaches the cluster's current revision; normally one network round trip.",
              no_value="Requires linearizable reads from a mirror"),
        Panel("Revision probes", LINES, "ops",
              ((rate("gatehouse_proxy_revision_probes_total", "instance"), "{{instance}}"),),
              "Calls for shared gets, proofs and the current revision. Concurrent linearizable reads share one."),
        # In front of etcd before 3.5.13, a mirror of unchanged keys stays at the revision at which each proxy loaded it.
        Panel("Mirror lag", LINES, "short",
              ((lag_or_zero("gatehouse_proxy_cache_revision", "job, prefix, route", while_rising=True),
                "{{instance}} {{route}} {{prefix}}"),),
              "Revisions that another proxy's mirror had over two minutes ago and that this one still lacks. "
              "Lag indicates a lost watch, and shows only while the cluster takes writes.", no_value=NEEDS_MIRROR),
        Panel("Mirror reloads and watch resumptions", LINES, "ops", (
            (rate("gatehouse_proxy_cache_reloads_total", "instance"), "{{instance}} reloaded"),
            (rate("gatehouse_proxy_cache_watch_resumes_total", "instance"), "{{instance}} resumed")),
              "A full load at startup is normal. Later ones mean that history was compacted before the watch resumed."),
        Panel("Mirrored keys", LINES, "short", (("etcd_grpc_proxy_cache_keys_total{@}", "{{instance}}"),), "By proxy."),
        Panel("Automatic mirrors", LINES, "short", (("gatehouse_proxy_mirrors_by_use{@}", "{{instance}}"),),
              "Automatic mirrors of frequently read or watched ranges. See /debug/mirrors on the proxy."),
    )),
    ("Mirrors: watches and leases", (
        Panel("Watchers", LINES, "short", (("sum by (instance, source) (gatehouse_proxy_watchers{@})", "{{instance}} from a {{source}}"),),
              "Client watchers by event source."),
        Panel("Watch fan-out", LINES, "none",
              (('sum by (instance) (gatehouse_proxy_watchers{@,source="mirror"}) / '
                "sum by (instance) (gatehouse_proxy_upstream_watches{@} > 0)", "{{instance}}"),),
              "Client watchers served per upstream watch.", no_value="Requires a mirror"),
        Panel("Watch events", LINES, "ops", (
            (rate("gatehouse_proxy_watch_events_in_total", "instance"), "{{instance}} from members"),
            (rate("gatehouse_proxy_watch_events_out_total", "instance"), "{{instance}} to watchers")),
              "Each event is received once, regardless of the number of watchers."),
        Panel("Slow watchers moved", LINES, "ops",
              ((rate("gatehouse_proxy_slow_watchers_moved_total", "instance"), "{{instance}}"),),
              "Watchers moved to a member because they fell behind the mirror's retained history."),
        Panel("Lease keep-alives", LINES, "ops", (
            (rate("gatehouse_proxy_lease_keepalives_in_total", "instance"), "{{instance}} from clients"),
            (rate("gatehouse_proxy_lease_keepalives_out_total", "instance"), "{{instance}} to members")),
              "Unanswered keep-alives are sent again when a member fails."),
    )),
    ("REST", requiring(
        "Requires REST requests",
        Panel("REST requests", LINES, "reqps",
              ((rate("gatehouse_proxy_rest_requests_total", "path, code"), "{{path}} {{code}}"),), "By path and status."),
        Panel("REST latency", LINES, "s",
              (("histogram_quantile(0.99, sum by (path, le) (rate("
                "gatehouse_proxy_rest_request_duration_seconds_bucket{@}[$__rate_interval])))", "{{path}} p99"),),
              "Includes JSON decoding and encoding."),
    )),
    ("DNS", requiring(
        "Requires --dns-addr and queries",
        Panel("DNS queries", LINES, "reqps", ((rate("gatehouse_proxy_dns_requests_total", "type, rcode"), "{{type}} {{rcode}}"),),
              "SERVFAIL: the mirror of the DNS records cannot be read."),
        Panel("DNS latency", LINES, "s",
              (("histogram_quantile(0.99, sum by (instance, le) (rate("
                "gatehouse_proxy_dns_request_duration_seconds_bucket{@}[$__rate_interval])))", "{{instance}} p99"),),
              "Processing time in the proxy."),
        Panel("DNS messages dropped", LINES, "ops", ((rate("gatehouse_proxy_dns_dropped_total", "instance"), "{{instance}}"),),
              "Messages that were not queries, and responses that could not be sent."),
    )),
    ("Services and templates", requiring(
        NEEDS_SERVICES,
        Panel("Available instances", LINES, "short",
              ((by_service("sum", "gatehouse_proxy_service_healthy{@} * (1 - gatehouse_proxy_service_drained{@})"),
                "{{service}}"),
               (by_service("max", "gatehouse_proxy_service_cluster_instances{@}"), "{{service}}, all hosts")),
              "Healthy and not drained, on the selected proxies. A service with failing or lost instances is also counted on all hosts."),
        Panel("Lost instances", LINES, "short",
              (("max by (lost_host) (gatehouse_proxy_host_lost_instances{@})", "host {{lost_host}}"),
               (by_service("max", "gatehouse_proxy_service_lost_instances{@}"), "service {{service}}")),
              "Their host has stopped renewing them. Run `gatehousectl service list --cluster --state lost`.", no_value=NONE_REPORTED),
        Panel("Time unhealthy", LINES, "s",
              ((own_labels("(time() - gatehouse_proxy_service_changed_timestamp_seconds{@}) * (1 - gatehouse_proxy_service_healthy{@})"
                           " * (1 - gatehouse_proxy_service_drained{@})", "service"),
                "{{service}} of {{service_instance}}"),), "Run `gatehousectl service list` on that host for the last check result."),
        Panel("Template status", LINES, "short", (("gatehouse_proxy_template_current{@}", "{{instance}} {{file}}"),),
              "0: not rendered, or its check or its reload fails. The proxy's log says which.",
              no_value="Requires declared templates"),
        Panel("Instances not registered", LINES, "short",
              ((f"clamp_min({health.unregistered('{@}')}, 0)", "{{instance}}"),),
              "Healthy and not drained, but missing from the cluster. `/debug/services` on the proxy gives the reason."),
        Panel("Rejected declarations", LINES, "short", (("gatehouse_proxy_declarations_rejected{@}", "{{instance}}"),),
              "`/debug/declarations` on the proxy lists the errors."),
    )),
    ("Clients and process", (
        Panel("Client connections", LINES, "short", (("gatehouse_proxy_client_connections{@}", "{{instance}}"),), "Open client connections."),
        Panel("New connections, failed handshakes", LINES, "ops", (
            (rate("gatehouse_proxy_client_connections_total", "instance"), "{{instance}} new"),
            (rate("gatehouse_proxy_client_handshake_failures_total", "instance"), "{{instance}} failed TLS")),
              "A high rate means that clients are not reusing connections."),
        Panel("Client traffic", LINES, "Bps", (
            (rate("gatehouse_proxy_client_sent_bytes_total", "instance"), "{{instance}} sent"),
            (rate("gatehouse_proxy_client_received_bytes_total", "instance"), "{{instance}} received")), "Excludes TLS overhead."),
        Panel("Memory", LINES, "bytes", (("process_resident_memory_bytes{@}", "{{instance}}"),), "Resident set size."),
        Panel("CPU", LINES, "percentunit", (("rate(process_cpu_seconds_total{@}[$__rate_interval])", "{{instance}}"),),
              "100% is one core."),
        Panel("File descriptors", LINES, "short", (
            ("process_open_fds{@}", "{{instance}} used"), ("process_max_fds{@}", "{{instance}} limit")),
              "New connections fail at the limit."),
    )),
    CLIENT_MEMORY,
    CERTIFICATES,
))

ALL = {"overview": OVERVIEW, "operations": OPERATIONS, "cluster": CLUSTER, "disk": DISK, "store": STORE, "proxy": PROXY}
