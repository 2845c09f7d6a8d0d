"""The overview dashboard: whether each cluster is healthy, and if not, where. It has no instance filter to hide a fault."""

import health
from health import M
from model import LINES, MEMBER_JOBS, PROXY_JOBS, STATUS, Dashboard, Panel, Status


def tiles(title: str, status: Status, description: str, details: str | None, width: int = 6, legend: str = "{{job}}",
          no_value: str = "No data") -> Panel:
    return Panel(title, STATUS, "none", ((status.query, legend),), description, width=width, status=status,
                 details=details, no_value=no_value)


OVERVIEW = Dashboard("gatehouse-overview", "Gatehouse / Overview", MEMBER_JOBS, proxy_jobs=PROXY_JOBS, rows=(
    ("Clusters", (
        tiles("Cluster health", health.CLUSTER,
              "Healthy: every member is scraped and has a leader, and no check or alert reports a fault. "
              "Degraded: see Members, Backup and Autopilot. Gray means that data is missing.", "gatehouse-cluster"),
        tiles("Members", health.MEMBER,
              "The most serious condition of each member. A member that Prometheus does not scrape is listed by its ID.",
              "gatehouse-cluster", 18, "{{job}} {{instance}}"),
        tiles("Backup", health.BACKUP, "Up to date: the last restorable point is at most a minute old.", "gatehouse-operations"),
        tiles("Autopilot", health.AUTOPILOT, "For details, run `gatehousectl autopilot status`.", "gatehouse-operations"),
        tiles("Integrity", health.INTEGRITY, "Results of checksum verification and hash checks.", "gatehouse-operations"),
        tiles("Certificates", health.CERTIFICATES, "Valid: no certificate of a member expires within 14 days.",
              "gatehouse-operations"),
    )),
    ("Proxies and alerts", (
        tiles("Proxy health", health.PROXIES, "The most serious condition among the proxies of each job.", "gatehouse-proxy"),
        tiles("Proxies with problems", health.PROXY,
              "A proxy that is no longer scraped is listed until it leaves the selected time range, unless it was "
              "discovered through /cluster/hosts.", "gatehouse-proxy", 18, "{{instance}}", "None reported"),
        tiles("Firing alerts", health.ALERTS, "Requires the rule files. The manual's alerts.md has the remedies.", None, 24,
              "{{job}} {{alertname}}", "None reported"),
    )),
    ("Load and capacity", (
        Panel("Committed proposals", LINES, "ops",
              ((f"max by (job) (rate(etcd_server_proposals_committed_total{M}[$__rate_interval]))", "{{job}}"),),
              "The write rate of each cluster."),
        Panel("WAL fsync latency", LINES, "s",
              ((f"histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{M}[$__rate_interval]))",
                "{{instance}} p99"),), "Should stay below 10 ms.", line=0.01),
        Panel("Database quota used", LINES, "percentunit",
              ((f"etcd_mvcc_db_total_size_in_bytes{M} / etcd_server_quota_backend_bytes{M}", "{{instance}}"),),
              "At 100%, the cluster rejects writes.", line=0.8),
        Panel("Members with a leader", LINES, "none", ((f"sum by (job) (etcd_server_has_leader{M} or 0 * up{M})", "{{job}}"),),
              "Shows when an outage began and ended."),
    )),
))
