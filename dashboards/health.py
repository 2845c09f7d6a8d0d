"""The states that the overview shows.

A green state needs recent samples that prove it: the absence of a fault is not enough. The conditions use no recording
rules and have no `for` delay, so a fault shows at the next scrape, whether or not the rules are loaded.
"""

from model import Level, State, Status

OK, INFO, UNKNOWN, WARNING, CRITICAL = Level
M = '{job=~"$job"}'
P = '{job=~"$proxy_job"}'
# The targets of /cluster/hosts leave when their group scales in. The remaining proxies report those that are lost.
APPLICATION_HOSTS = '{job=~"$proxy_job",host!="",group!=""}'
TARGET = "on (job, instance)"
# When samples stop without a staleness marker, as after a restart of Prometheus, queries return the last one for five minutes.
MAX_SAMPLE_AGE_S = 90
REQUIRED_OF_MEMBERS = (
    "etcd_server_has_leader", "etcd_server_id", "etcd_server_is_leader", "etcd_server_is_learner", "etcd_network_known_peers",
    "etcd_server_proposals_applied_total", "etcd_server_proposals_committed_total", "etcd_server_quota_backend_bytes",
    "etcd_mvcc_db_total_size_in_bytes", "gatehouse_disk_stalled", "gatehouse_disk_free_bytes", "gatehouse_disk_size_bytes",
    "gatehouse_database_damaged", "gatehouse_client_memory_bytes", "gatehouse_client_memory_max_bytes")
REQUIRED_OF_PROXIES = ("gatehouse_proxy_upstream_healthy", "gatehouse_client_memory_bytes", "gatehouse_client_memory_max_bytes")


def recent(jobs: str) -> str:
    return f"(time() - timestamp(up{jobs}) <= {MAX_SAMPLE_AGE_S})"


def seen(jobs: str) -> str:
    return f"last_over_time(up{jobs}[$__range])"


def lacking(jobs: str, *metrics: str) -> str:
    """The targets that lack a recent sample of one of the metrics."""
    return f"(up{jobs} unless {TARGET} ({recent(jobs)}" + "".join(f" and {TARGET} {name}{jobs}" for name in metrics) + "))"


def as_remote(ids: str) -> str:
    return f'label_replace({ids}, "Remote", "$1", "server_id", "(.*)")'


def firing(jobs: str, severity: str) -> str:
    return f'ALERTS{jobs[:-1]},alertstate="firing",severity="{severity}"}}'


def memory_pressure(jobs: str) -> State:
    return State("Client memory high", WARNING,
                 f"gatehouse_client_memory_bytes{jobs} > 0.5 * gatehouse_client_memory_max_bytes{jobs}")


def descriptors_low(jobs: str) -> State:
    return State("Descriptors low", WARNING, f"process_open_fds{jobs} > 0.9 * process_max_fds{jobs}")


def tls_faults(jobs: str) -> tuple[State, ...]:
    expiry = f"gatehouse_tls_expiry_timestamp_seconds{jobs[:-1]}"
    return (State("Certificate expired", CRITICAL, expiry + ',kind!="crl"} < time()'),
            State("TLS reload failed", CRITICAL, f"gatehouse_tls_last_reload_successful{jobs} == 0"),
            State("Certificate expiring", WARNING, expiry + ',kind!="crl"} < time() + 14 * 86400'),
            State("CRL overdue", WARNING, expiry + ',kind="crl"} < time()'))


def per_cluster(*states: State) -> Status:
    """A cluster keeps its tile when its samples stop, or when no state applies."""
    return Status("job", State("Not scraped", UNKNOWN, f"{seen(M)} unless on (job) {recent(M)}"), *states,
                  State("No data", UNKNOWN, f"up{M}"))


# A target that is down or waiting exports no ID. Its last one keeps it from being listed a second time.
SCRAPED_IDS = (f"etcd_server_id{M} or (last_over_time(etcd_server_id{M}[$__range])"
               f" and {TARGET} (up{M} unless {TARGET} etcd_server_id{M}))")
UNSCRAPED = (f"label_replace(etcd_network_known_peers{M} == 1 unless on (job, Remote) {as_remote(SCRAPED_IDS)},"
             ' "instance", "ID $1", "Remote", "(.*)")')
CONNECTED_IDS = as_remote(f"etcd_server_id{M} and {TARGET} etcd_server_has_leader{M} == 1")
ALARMS = f"etcd_debugging_server_alarms{M} == 1"

MEMBER = Status(
    "job, instance",
    State("Not scraped", UNKNOWN, f"(up{M} unless {recent(M)}) or {UNSCRAPED}"),
    State("Down", CRITICAL, f"up{M} == 0"),
    State("Waiting to join", CRITICAL, f"etcd_server_has_leader{M} == 0 unless {TARGET} etcd_server_id{M}"),
    State("Database damaged", CRITICAL, f"gatehouse_database_damaged{M} == 1"),
    State("Standby", CRITICAL, f"gatehouse_autopilot_standby{M} == 1"),
    State("Data conflict", CRITICAL, f"gatehouse_member_condition{M} == 1"),
    State("Disk stalled", CRITICAL, f"gatehouse_disk_stalled{M} == 1"),
    State("No leader", CRITICAL, f"etcd_server_has_leader{M} == 0"),
    State("Alarm raised", CRITICAL, f"etcd_server_id{M} and on (job, server_id) {ALARMS}"),
    State("Critical alert", CRITICAL, f"up{M} and {TARGET} {firing(M, 'critical')}"),
    *tls_faults(M),
    # A peer that has failed has its own tile, and must not make the others look faulty.
    State("Peer disconnected", WARNING, f"etcd_network_active_peers{M} == 0 and on (job, Remote) {CONNECTED_IDS}"),
    # Members are scraped at different times, so their current indexes differ under load. A restore lowers all of them.
    State("Lagging", WARNING, f"etcd_server_proposals_applied_total{M}" + "".join(
        f" < on (job) group_left () max by (job) (etcd_server_proposals_committed_total{M}{when})"
        for when in ("", " offset 2m"))),
    State("Near quota", WARNING, f"etcd_mvcc_db_total_size_in_bytes{M} > 0.8 * etcd_server_quota_backend_bytes{M}"),
    # Twice the autopilot's reserve.
    State("Disk space low", WARNING, f"gatehouse_disk_free_bytes{M} < clamp(0.1 * gatehouse_disk_size_bytes{M}, 2^28, 2^31)"),
    memory_pressure(M),
    descriptors_low(M),
    State("Warning alert", WARNING, f"up{M} and {TARGET} {firing(M, 'warning')}"),
    State("Incomplete data", UNKNOWN, lacking(M, *REQUIRED_OF_MEMBERS)),
    State("Learner", INFO, f"etcd_server_is_learner{M} == 1"),
    State("Leader", OK, f"etcd_server_is_leader{M} == 1"),
    State("Follower", OK, f"etcd_server_has_leader{M} == 1"))


def incomplete(*metrics: str) -> State:
    return State("Incomplete data", UNKNOWN, f"{lacking(M, 'etcd_network_known_peers', *metrics)} or {UNSCRAPED}")


BACKUP_AGE = f"min by (job) (gatehouse_backup_age_seconds{M} and gatehouse_backup_enabled{M} == 1 and {recent(M)})"
BACKUP = per_cluster(
    State("Stale", CRITICAL, f"{BACKUP_AGE} > 60"),
    # Until the first snapshot, the age is the member's uptime, which looks recent.
    State("No restorable point", WARNING,
          f"max by (job) (gatehouse_backup_revision{M} and gatehouse_backup_enabled{M} == 1) == 0"),
    State("Damage found", WARNING, f"time() - (gatehouse_backup_damage_timestamp_seconds{M} > 0) < 3600"),
    State("Target shared", WARNING, f"gatehouse_backup_other_writers{M} > 0"),
    State("Recent failures", WARNING, f"increase(gatehouse_backup_failures_total{M}[5m]) > 0"),
    State("Up to date", OK, f"{BACKUP_AGE} and on (job) gatehouse_backup_revision{M} > 0"),
    State("Off", INFO, f"max by (job) (gatehouse_backup_enabled{M}) == 0"))

AUTOPILOT = per_cluster(
    State("Replacements stopped", CRITICAL, f"gatehouse_autopilot_replacements_stopped{M} == 1"),
    State("Blocked", CRITICAL, f"gatehouse_autopilot_blocked{M} == 1"),
    State("Paused", WARNING, f"gatehouse_autopilot_paused{M} == 1"),
    incomplete(*(f"gatehouse_autopilot_{name}" for name in ("enabled", "blocked", "paused", "replacements_stopped"))),
    State("Off", INFO, f"max by (job) (gatehouse_autopilot_enabled{M}) == 0"),
    State("Off on some members", INFO, f"gatehouse_autopilot_enabled{M} == 0"),
    State("Active", OK, f"gatehouse_autopilot_enabled{M} == 1"))

CORRUPT, NOSPACE = (State(f"{name} alarm", CRITICAL, f'etcd_debugging_server_alarms{M[:-1]},alarm_type="{name}"}} == 1')
                    for name in ("CORRUPT", "NOSPACE"))
INTEGRITY = per_cluster(
    State("Database damaged", CRITICAL, f"gatehouse_database_damaged{M} == 1"),
    CORRUPT,
    incomplete("gatehouse_database_damaged", "gatehouse_database_adopted"),
    State("Adopted, not confirmed", INFO, f"gatehouse_database_adopted{M} == 1"),
    State("No damage found", OK, f"gatehouse_database_damaged{M} == 0"))

CERTIFICATES = per_cluster(
    *tls_faults(M),
    State("None reported", INFO, f"gatehouse_disk_stalled{M} unless on (job) gatehouse_tls_expiry_timestamp_seconds{M}"),
    incomplete("gatehouse_tls_expiry_timestamp_seconds", "gatehouse_tls_last_reload_successful"),
    State("Valid", OK, f"gatehouse_tls_expiry_timestamp_seconds{M}"))

CLUSTER = per_cluster(
    State("Down", CRITICAL, f"max by (job) (up{M}) == 0"),
    State("No leader", CRITICAL, f"max by (job) (etcd_server_has_leader{M}) == 0"),
    CORRUPT,
    NOSPACE,
    State("Critical alert", CRITICAL, firing(M, "critical")),
    State("Degraded", WARNING, " or ".join(part.at_least(WARNING) for part in (MEMBER, BACKUP, AUTOPILOT))),
    State("Warning alert", WARNING, firing(M, "warning")),
    incomplete(*REQUIRED_OF_MEMBERS, "gatehouse_backup_enabled", "gatehouse_backup_age_seconds", "gatehouse_backup_revision",
               "gatehouse_autopilot_blocked"),
    State("Healthy", OK, f"etcd_server_is_leader{M} == 1"))

PROXY = Status(
    "job, instance",
    State("Not scraped", UNKNOWN, f"{seen(P)} unless {seen(APPLICATION_HOSTS)} unless {TARGET} {recent(P)}"),
    State("Down", CRITICAL, f"up{P} == 0"),
    State("No healthy member", CRITICAL, f"max by (job, instance, route) (gatehouse_proxy_upstream_healthy{P}) == 0"),
    State("Services not registered", CRITICAL,
          f"sum without (service, service_instance) (gatehouse_proxy_service_healthy{P} * (1 - gatehouse_proxy_service_drained{P}))"
          f" > gatehouse_proxy_services_registered{P}"),
    State("Critical alert", CRITICAL, f"up{P} and {TARGET} {firing(P, 'critical')}"),
    *tls_faults(P),
    State("Member excluded", WARNING, f"gatehouse_proxy_upstream_healthy{P} == 0"),
    State("Reports a lost host", WARNING, f"gatehouse_proxy_host_lost_instances{P} >= 0"),
    State("Declaration rejected", WARNING, f"gatehouse_proxy_declarations_rejected{P} > 0"),
    State("Template out of date", WARNING, f"gatehouse_proxy_template_current{P} == 0"),
    State("Mirror not serving", WARNING, f"gatehouse_proxy_cache_serving{P} == 0"),
    memory_pressure(P),
    descriptors_low(P),
    State("Warning alert", WARNING, f"up{P} and {TARGET} {firing(P, 'warning')}"),
    State("Incomplete data", UNKNOWN, lacking(P, *REQUIRED_OF_PROXIES)))

PROXIES = Status(
    "job",
    State("Failing", CRITICAL, PROXY.at_least(CRITICAL)),
    State("Degraded", WARNING, f"{PROXY.at_least(WARNING)} or {firing(P, 'warning')}"),
    State("Incomplete data", UNKNOWN, PROXY.at_least(UNKNOWN)),
    State("Healthy", OK, f"up{P} == 1"))

ALERTS = Status(
    "job, alertname",
    State("Critical", CRITICAL, f"{firing(M, 'critical')} or {firing(P, 'critical')}"),
    State("Warning", WARNING, f"{firing(M, 'warning')} or {firing(P, 'warning')}"))
