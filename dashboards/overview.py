"""The overview dashboard: whether each cluster is healthy, and if not, where. It has no instance filter to hide a fault."""

import calls
import health
import limits
from health import M, P
from model import LINES, MEMBER_JOBS, NEEDS_HISTOGRAM, NONE_REPORTED, PROXY_JOBS, STATUS, Dashboard, Panel, Status, requiring

NO_MEMBERS, NO_PROXIES = "No member is scraped", "No proxy is scraped"
MEMBERS, PROXIES = M.strip("{}"), P.strip("{}")


def tiles(title: str, status: Status, description: str, details: str | None, width: int = 6, legend: str = "{{job}}",
          no_value: str = NO_MEMBERS) -> Panel:
    return Panel(title, STATUS, "none", ((status.query, legend),), description, width=width, status=status,
                 details=details, no_value=no_value)


OVERVIEW = Dashboard("gatehouse-overview", "Gatehouse / Overview", MEMBER_JOBS, proxy_jobs=PROXY_JOBS, rows=(
    ("Clusters", (
        tiles("Cluster health", health.CLUSTER,
              "Healthy: every member is scraped and has a leader, and no check or alert reports a fault. "
              "Degraded: see Members, Backup and Autopilot. Incomplete data: see Set-up problems.", "gatehouse-cluster"),
        tiles("Members", health.MEMBER,
              "The most serious condition of each member. A member that Prometheus does not scrape is listed by its ID.",
              "gatehouse-cluster", 18, "{{job}} {{instance}}"),
        tiles("Backup", health.BACKUP, "Up to date: the last restorable point is at most a minute old.", "gatehouse-operations"),
        tiles("Autopilot", health.AUTOPILOT, "For details, run `gatehousectl autopilot status`.", "gatehouse-operations"),
        tiles("Integrity", health.INTEGRITY, "Results of checksum verification and hash checks.", "gatehouse-operations"),
        tiles("Certificates", health.CERTIFICATES, "Valid: no certificate of a member expires within 14 days.",
              "gatehouse-operations"),
    )),
    ("Proxies, services and alerts", (
        tiles("Proxy health", health.PROXIES, "The most serious condition among the proxies of each job.", "gatehouse-proxy",
              no_value=NO_PROXIES),
        tiles("Proxies with problems", health.PROXY,
              "A proxy that is no longer scraped is listed until it leaves the selected time range, unless it was "
              "discovered through /cluster/hosts.", "gatehouse-proxy", 18, "{{instance}}", NONE_REPORTED),
        tiles("Services with problems", health.SERVICES,
              "Down: no instance is healthy. Run `gatehousectl service list --cluster` for the causes.",
              "gatehouse-proxy", 24, "{{job}} {{service}}", NONE_REPORTED),
        tiles("Firing alerts", health.ALERTS, "Requires the rule files. The manual's alerts.md has the remedies.", None, 12,
              "{{job}} {{alertname}}", NONE_REPORTED),
        tiles("Set-up problems", health.SET_UP, "What to change in Prometheus so that the dashboards and alerts work for a job.",
              None, 12, no_value=NONE_REPORTED),
    )),
    ("Requests", (
        Panel("Request latency at members", LINES, "s",
              ((f"max by (job) ({calls.p99_latency(MEMBERS, 'job, instance')})", "{{job}} p99"),),
              "The slowest method on the slowest member. Calls that are slow by design, such as Lock, do not count.",
              (limits.MEMBER_LATENCY,), no_value=NEEDS_HISTOGRAM),
        Panel("Request errors at members", LINES, "percentunit", ((calls.error_share(MEMBERS), "{{job}}"),),
              "The highest share of server errors of any method on any member.", limits.MEMBER_ERRORS, no_value=NO_MEMBERS),
        Panel("Request latency at proxies", LINES, "s", (
            (f"max by (job) ({calls.p99_latency(PROXIES, 'job, instance')})", "{{job}} clients p99"),
            (f"max by (job) ({calls.upstream_p99_latency(PROXIES)})", "{{job}} upstream p99")),
              "Clients: the slowest gRPC method on the slowest proxy. Upstream: the slowest member, as the proxies measure it.",
              (limits.UPSTREAM_LATENCY,), no_value="Requires requests through a proxy"),
        Panel("Request errors at proxies", LINES, "percentunit", (
            (calls.error_share(PROXIES), "{{job}} gRPC"),
            (calls.rest_error_share(PROXIES), "{{job}} REST")),
              "The highest share of server errors of any gRPC method, and of REST requests, on any proxy.",
              (limits.PROXY_ERRORS,), no_value=NO_PROXIES),
    )),
    ("Load and capacity", requiring(
        NO_MEMBERS,
        Panel("Committed proposals", LINES, "ops",
              ((f"max by (job) (rate(etcd_server_proposals_committed_total{M}[$__rate_interval]))", "{{job}}"),),
              "The write rate of each cluster."),
        Panel("WAL fsync latency", LINES, "s",
              ((f"histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{M}[$__rate_interval]))",
                "{{instance}} p99"),), "A fast disk stays below 10 ms.", limits.WAL_FSYNC),
        Panel("Database quota used", LINES, "percentunit",
              ((f"etcd_mvcc_db_total_size_in_bytes{M} / etcd_server_quota_backend_bytes{M}", "{{instance}}"),),
              "At 100%, the cluster rejects writes.", (limits.NEAR_QUOTA, limits.QUOTA)),
        Panel("Members with a leader", LINES, "none", ((f"sum by (job) (etcd_server_has_leader{M} or 0 * up{M})", "{{job}}"),),
              "Shows when an outage began and ended."),
    )),
))
