"""The operations dashboard. The proxy's dashboard shares its rows for client memory and certificates."""

import limits
from model import LINES, MEMBER_JOBS, NEEDS_GATEHOUSE, NONE_REPORTED, Dashboard, Panel, Query, rate, requiring

NEEDS_BACKUP = "Requires --backup-to"


def gauges(prefix: str, *names: str) -> tuple[Query, ...]:
    return tuple((f"{prefix}_{name}{{@}}", "{{instance}} " + name.replace("_", " ")) for name in names)


BACKUP = ("Backup", requiring(
    NEEDS_GATEHOUSE,
    Panel("Age of the last restorable point", LINES, "s",
          (("gatehouse_backup_age_seconds{@} and gatehouse_backup_enabled{@} == 1", "{{instance}}"),),
          "Later writes are not in the backup. Before the first snapshot, this is the member's uptime.",
          (limits.BACKUP_AGE,), no_value=NEEDS_BACKUP),
    Panel("Backup revisions", LINES, "none", (
        ("max by (job) (etcd_debugging_mvcc_current_revision{@})", "{{job}} current"),
        ("max by (job) (gatehouse_backup_revision{@})", "{{job}} restorable"),
        ("max by (job) (gatehouse_backup_verified_revision{@})", "{{job}} verified")),
          "Verified revisions were read back from the target. 0 means that there is no backup."),
    Panel("Age of the latest snapshot", LINES, "s",
          (("time() - max by (job) (gatehouse_backup_snapshot_timestamp_seconds{@} > 0)", "{{job}}"),),
          "A restore replays the log from this snapshot. See --backup-snapshot-interval.", width=8, no_value=NEEDS_BACKUP),
    Panel("Backup failures and damage", LINES, "short", (
        ("increase(gatehouse_backup_failures_total{@}[$__rate_interval])", "{{instance}} failures"),
        ("time() - max by (job) (gatehouse_backup_damage_timestamp_seconds{@}) < bool 3600", "{{job}} damage in the last hour")),
          "The log line `backup failed` gives the cause. After damage, run `gatehousectl backup verify`.", width=8),
    Panel("Backup writers", LINES, "none", gauges("gatehouse_backup", "writer", "other_writers"),
          "One member should be the writer. Other writers are other clusters that use the same target.", width=8),
))

AUTOPILOT = ("Autopilot", requiring(
    NEEDS_GATEHOUSE,
    Panel("Autopilot state", LINES, "none",
          gauges("gatehouse_autopilot", "enabled", "blocked", "paused", "replacements_stopped", "standby"),
          "1 while the state applies. For details, run `gatehousectl autopilot status`."),
    # increase() would miss the first action of each kind, because its series starts at 1.
    Panel("Autopilot actions", LINES, "short", (("gatehouse_autopilot_actions_total{@}", "{{instance}} {{action}} {{result}}"),),
          "Actions since the member started.", no_value=NONE_REPORTED),
    Panel("Recent replacements", LINES, "none", (("max by (job) (gatehouse_autopilot_recent_replacements{@})", "{{job}}"),),
          "Members replaced in the last 24 hours and since the last resume."),
    Panel("Free disk space", LINES, "bytes", (("gatehouse_disk_free_bytes{@}", "{{instance}} {{directory}}"),),
          "The autopilot acts below 5% of the filesystem (at least 128 MiB, at most 1 GiB)."),
))

INTEGRITY = ("Integrity", requiring(
    NEEDS_GATEHOUSE,
    Panel("Database state", LINES, "none", gauges("gatehouse_database", "damaged", "adopted"),
          "Damaged: a checksum does not match. Adopted: the data had no checksums and awaits a hash check.", width=8),
    Panel("Scrub passes per hour", LINES, "short", (("increase(gatehouse_database_scrubs_total{@}[1h])", "{{instance}}"),),
          "Each pass verifies the whole database, at 4 MiB/s.", width=8),
    Panel("Alarms", LINES, "none",
          (("max by (job, server_id, alarm_type) (etcd_debugging_server_alarms{@})", "{{job}} {{alarm_type}} {{server_id}}"),),
          "1 while the alarm is raised, by member ID.", width=8, no_value=NONE_REPORTED),
))

CLIENT_MEMORY = ("Client memory", requiring(
    NEEDS_GATEHOUSE,
    Panel("Client memory used", LINES, "percentunit",
          (("gatehouse_client_memory_bytes{@} / gatehouse_client_memory_max_bytes{@}", "{{instance}}"),),
          "Requests and responses in flight, as a share of the maximum. Above 50%, paused transfers are canceled.",
          (limits.CLIENT_MEMORY,)),
    Panel("Response memory", LINES, "bytes", (
        ("gatehouse_response_memory_bytes{@}", "{{instance}} reserved"),
        ("gatehouse_response_memory_limit_bytes{@}", "{{instance}} budget")),
          "Memory for sorting, copying and compressing large responses. See --response-memory-bytes."),
    Panel("Requests waiting for memory", LINES, "short", (("gatehouse_response_memory_waiting{@}", "{{instance}}"),),
          "If this rises, read large ranges in key order or raise the budget."),
    Panel("Limits reached", LINES, "ops", ((rate("gatehouse_limits_reached_total", "limit"), "{{limit}}"),),
          "Requests and connections that were rejected or closed, by limit."),
))

CERTIFICATES = ("Certificates", requiring(
    "Requires Gatehouse with TLS",
    Panel("Time until expiry", LINES, "s",
          (("min by (instance, kind, file) (gatehouse_tls_expiry_timestamp_seconds{@} < +Inf) - time()",
            "{{instance}} {{kind}} {{file}}"),),
          "Negative once a certificate has expired or a CRL is overdue.", signed=True),
    Panel("Failed TLS reloads", LINES, "none",
          (("1 - min by (instance, file) (gatehouse_tls_last_reload_successful{@})", "{{instance}} {{file}}"),),
          "1 while a changed file cannot be loaded. Its previous content stays in use, but a restart would fail."),
))

OPERATIONS = Dashboard("gatehouse-operations", "Gatehouse / Operations", MEMBER_JOBS,
                       (BACKUP, AUTOPILOT, INTEGRITY, CLIENT_MEMORY, CERTIFICATES))
