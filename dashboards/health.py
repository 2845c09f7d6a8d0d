"""The states that the overview shows.

A green state needs recent samples that prove it: the absence of a fault is not enough. The conditions use no recording
rules and have no `for` delay, so a fault shows at the next scrape, whether or not the rules are loaded.
"""

import limits
from model import MEMBER_JOBS, PROXY_JOBS, Level, State, Status, lag, own_labels

OK, INFO, UNKNOWN, WARNING, CRITICAL = Level
M = '{job=~"$job"}'
P = '{job=~"$proxy_job"}'
# The targets of /cluster/hosts leave when their group scales in. The remaining proxies report those that are lost.
APPLICATION_HOSTS = '{job=~"$proxy_job",host!="",group!=""}'
TARGET = "on (job, instance)"
# Only etcd exports the Go runtime's metrics. A lack of ours would not prove that a member runs etcd: they may have been dropped.
ETCD = f"(go_info{M} and {TARGET} etcd_server_has_leader{M})"
# When samples stop without a staleness marker, as after a restart of Prometheus, queries return the last one for five minutes.
MAX_SAMPLE_AGE_S = 90
REQUIRED_OF_MEMBERS = (
    "etcd_server_has_leader", "etcd_server_id", "etcd_server_is_leader", "etcd_server_is_learner",
    "etcd_server_proposals_applied_total", "etcd_server_proposals_committed_total", "etcd_server_quota_backend_bytes",
    "etcd_mvcc_db_total_size_in_bytes")
REQUIRED_OF_GATEHOUSE_MEMBERS = (
    "gatehouse_disk_stalled", "gatehouse_disk_free_bytes", "gatehouse_disk_size_bytes",
    "gatehouse_database_damaged", "gatehouse_client_memory_bytes", "gatehouse_client_memory_max_bytes")
REQUIRED_OF_PROXIES = ("gatehouse_proxy_upstream_healthy", "gatehouse_client_memory_bytes", "gatehouse_client_memory_max_bytes")


def recent(jobs: str) -> str:
    return f"(time() - timestamp(up{jobs}) <= {MAX_SAMPLE_AGE_S})"


def seen(jobs: str) -> str:
    return f"last_over_time(up{jobs}[$__range])"


def lacking(jobs: str, *metrics: str) -> str:
    """The targets that lack a recent sample of one of the metrics."""
    return f"(up{jobs} unless {TARGET} ({recent(jobs)}" + "".join(f" and {TARGET} {name}{jobs}" for name in metrics) + "))"


def lacking_unless_etcd(*metrics: str) -> str:
    return f"({lacking(M, 'etcd_network_known_peers', *metrics)} unless {TARGET} {ETCD})"


def as_remote(ids: str) -> str:
    return f'label_replace({ids}, "Remote", "$1", "server_id", "(.*)")'


def firing(jobs: str, severity: str) -> str:
    """If there is no job to select, Grafana's "All" matches the alerts that have none."""
    return f'ALERTS{jobs[:-1]},job!="",alertname=~"(Gatehouse|etcd).+",alertstate="firing",severity="{severity}"}}'


def memory_pressure(jobs: str) -> State:
    return State("Client memory high", limits.CLIENT_MEMORY.level,
                 f"gatehouse_client_memory_bytes{jobs} > {limits.CLIENT_MEMORY.value} * gatehouse_client_memory_max_bytes{jobs}")


def descriptors_low(jobs: str) -> State:
    return State("Descriptors low", WARNING, f"process_open_fds{jobs} > 0.9 * process_max_fds{jobs}")


def tls_faults(jobs: str) -> tuple[State, ...]:
    expiry = f"gatehouse_tls_expiry_timestamp_seconds{jobs[:-1]}"
    return (State("Certificate expired", CRITICAL, expiry + ',kind!="crl"} < time()'),
            State("TLS reload failed", CRITICAL, f"gatehouse_tls_last_reload_successful{jobs} == 0"),
            State("Certificate expires within a day", CRITICAL, expiry + ',kind!="crl"} < time() + 86400'),
            State("Certificate expiring", WARNING, expiry + ',kind!="crl"} < time() + 14 * 86400'),
            State("CRL overdue", WARNING, expiry + ',kind="crl"} < time()'))


def per_cluster(*states: State) -> Status:
    """A cluster keeps its tile when its samples stop, or when no state applies."""
    return Status("job", State("Not scraped", UNKNOWN, f"{seen(M)} unless on (job) {recent(M)}"), *states,
                  State("No data", UNKNOWN, f"up{M}"))


# A target that is down or waiting exports no ID. Its last one keeps it from being listed a second time.
SCRAPED_IDS = (f"etcd_server_id{M} or (last_over_time(etcd_server_id{M}[$__range])"
               f" and {TARGET} (up{M} unless {TARGET} etcd_server_id{M}))")
# Older releases of etcd do not list their peers, but each peer either is connected or fails to receive messages.
PEERS = (f"etcd_network_known_peers{M} == 1 or ((etcd_network_active_peers{M} == 1"
         f' or label_replace(rate(etcd_network_peer_sent_failures_total{M}[3m]) > 0.01, "Remote", "$1", "To", "(.*)"))'
         f" unless {TARGET} etcd_network_known_peers{M})")
UNSCRAPED = (f"label_replace(group by (job, Remote) ({PEERS}) unless on (job, Remote) {as_remote(SCRAPED_IDS)},"
             ' "instance", "ID $1", "Remote", "(.*)")')
CONNECTED_IDS = as_remote(f"etcd_server_id{M} and {TARGET} etcd_server_has_leader{M} == 1")
ALARMS = f"etcd_debugging_server_alarms{M} == 1"
METRICS_MISSING = f"{lacking(M, *REQUIRED_OF_MEMBERS)} or {lacking_unless_etcd(*REQUIRED_OF_GATEHOUSE_MEMBERS)}"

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
    State("Near quota", limits.NEAR_QUOTA.level,
          f"etcd_mvcc_db_total_size_in_bytes{M} > {limits.NEAR_QUOTA.value} * etcd_server_quota_backend_bytes{M}"),
    State("Critical alert", CRITICAL, f"up{M} and {TARGET} {firing(M, 'critical')}"),
    *tls_faults(M),
    # A peer that has failed has its own tile, and must not make the others look faulty.
    State("Peer disconnected", WARNING, f"etcd_network_active_peers{M} == 0 and on (job, Remote) {CONNECTED_IDS}"),
    State("Lagging", WARNING, lag(f"etcd_server_proposals_committed_total{M}", f"etcd_server_proposals_applied_total{M}", "job")),
    # Twice the autopilot's reserve.
    State("Disk space low", WARNING, f"gatehouse_disk_free_bytes{M} < clamp(0.1 * gatehouse_disk_size_bytes{M}, 2^28, 2^31)"),
    memory_pressure(M),
    descriptors_low(M),
    State("Warning alert", WARNING, f"up{M} and {TARGET} {firing(M, 'warning')}"),
    State("Incomplete data", UNKNOWN, METRICS_MISSING),
    State("Learner", INFO, f"etcd_server_is_learner{M} == 1"),
    State("Leader", OK, f"etcd_server_is_leader{M} == 1"),
    State("Follower", OK, f"etcd_server_has_leader{M} == 1"))


def incomplete(*metrics: str) -> State:
    return State("Incomplete data", UNKNOWN, f"{lacking_unless_etcd(*metrics)} or {UNSCRAPED}")


NOT_IN_ETCD = State("Not reported by etcd", INFO, ETCD)

BACKUP_AGE = f"min by (job) (gatehouse_backup_age_seconds{M} and gatehouse_backup_enabled{M} == 1 and {recent(M)})"
BACKUP = per_cluster(
    State("Stale", limits.BACKUP_AGE.level, f"{BACKUP_AGE} > {limits.BACKUP_AGE.value}"),
    # Until the first snapshot, the age is the member's uptime, which looks recent.
    State("No restorable point", WARNING,
          f"max by (job) (gatehouse_backup_revision{M} and gatehouse_backup_enabled{M} == 1) == 0"),
    State("Damage found", WARNING, f"time() - (gatehouse_backup_damage_timestamp_seconds{M} > 0) < 3600"),
    State("Target shared", WARNING, f"gatehouse_backup_other_writers{M} > 0"),
    State("Recent failures", WARNING, f"increase(gatehouse_backup_failures_total{M}[5m]) > 0"),
    State("Up to date", OK, f"{BACKUP_AGE} and on (job) gatehouse_backup_revision{M} > 0"),
    State("Off", INFO, f"max by (job) (gatehouse_backup_enabled{M}) == 0"),
    NOT_IN_ETCD)

AUTOPILOT = per_cluster(
    State("Replacements stopped", CRITICAL, f"gatehouse_autopilot_replacements_stopped{M} == 1"),
    State("Blocked", CRITICAL, f"gatehouse_autopilot_blocked{M} == 1"),
    State("Paused", WARNING, f"gatehouse_autopilot_paused{M} == 1"),
    NOT_IN_ETCD,
    incomplete(*(f"gatehouse_autopilot_{name}" for name in ("enabled", "blocked", "paused", "replacements_stopped"))),
    State("Off", INFO, f"max by (job) (gatehouse_autopilot_enabled{M}) == 0"),
    State("Off on some members", INFO, f"gatehouse_autopilot_enabled{M} == 0"),
    State("Active", OK, f"gatehouse_autopilot_enabled{M} == 1"))

CORRUPT, NOSPACE = (State(f"{name} alarm", CRITICAL, f'etcd_debugging_server_alarms{M[:-1]},alarm_type="{name}"}} == 1')
                    for name in ("CORRUPT", "NOSPACE"))
INTEGRITY = per_cluster(
    State("Database damaged", CRITICAL, f"gatehouse_database_damaged{M} == 1"),
    CORRUPT,
    NOT_IN_ETCD,
    incomplete("gatehouse_database_damaged", "gatehouse_database_adopted"),
    State("Adopted, not confirmed", INFO, f"gatehouse_database_adopted{M} == 1"),
    State("No damage found", OK, f"gatehouse_database_damaged{M} == 0"))

CERTIFICATES = per_cluster(
    *tls_faults(M),
    NOT_IN_ETCD,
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
    State("Member not scraped", UNKNOWN, UNSCRAPED),
    State("Incomplete data", UNKNOWN, f"{METRICS_MISSING} or " + lacking_unless_etcd(
        "gatehouse_backup_enabled", "gatehouse_backup_age_seconds", "gatehouse_backup_revision", "gatehouse_autopilot_blocked")),
    State("Healthy", OK, f"etcd_server_is_leader{M} == 1"))


def unregistered(selector: str) -> str:
    """The number of each proxy's instances that should be registered, minus the number that are."""
    return (f"sum without (service, exported_service, service_instance) (gatehouse_proxy_service_healthy{selector}"
            f" * (1 - gatehouse_proxy_service_drained{selector}))"
            f" - ignoring (service) gatehouse_proxy_services_registered{selector}")


# One series for each instance that is not drained, and for each service with lost instances. Only healthy instances are 1.
INSTANCES = own_labels(f"(gatehouse_proxy_service_healthy{P} and gatehouse_proxy_service_drained{P} == 0)"
                       f" or 0 * gatehouse_proxy_service_lost_instances{P}", "service")
INSTANCES_ON_ALL_HOSTS = own_labels(f"gatehouse_proxy_service_cluster_instances{P}", "service")
SERVICES = Status(
    "job, service",
    State("Down", CRITICAL, f"sum by (job, service) ({INSTANCES}) == 0 unless on (job, service) {INSTANCES_ON_ALL_HOSTS} > 0"),
    State("Instances lost", WARNING, own_labels(f"gatehouse_proxy_service_lost_instances{P}", "service")),
    State("Instances failing", WARNING, f"{INSTANCES} == 0"))

PROXY = Status(
    "job, instance",
    State("Not scraped", UNKNOWN, f"{seen(P)} unless {seen(APPLICATION_HOSTS)} unless {TARGET} {recent(P)}"),
    State("Down", CRITICAL, f"up{P} == 0"),
    State("No healthy member", CRITICAL, f"max by (job, instance, route) (gatehouse_proxy_upstream_healthy{P}) == 0"),
    # Older releases of etcd have no metric for alarms, and some users scrape only the proxies.
    *(State(f"Members report {name}", CRITICAL, f'gatehouse_proxy_cluster_alarm{P[:-1]},alarm="{name}"}} == 1')
      for name in ("CORRUPT", "NOSPACE")),
    State("Services not registered", CRITICAL, f"{unregistered(P)} > 0"),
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
    State("Service down", CRITICAL, SERVICES.at_least(CRITICAL)),
    State("Critical alert", CRITICAL, firing(P, "critical")),
    State("Degraded", WARNING, f"{PROXY.at_least(WARNING)} or {firing(P, 'warning')}"),
    State("Incomplete data", UNKNOWN, PROXY.at_least(UNKNOWN)),
    State("Healthy", OK, f"up{P} == 1"))

ALERTS = Status(
    "job, alertname",
    State("Critical", CRITICAL, f"{firing(M, 'critical')} or {firing(P, 'critical')}"),
    State("Warning", WARNING, f"{firing(M, 'warning')} or {firing(P, 'warning')}"))


def scraped_rarely(jobs: str) -> str:
    return f"max by (job) (count_over_time(up{jobs}[5m])) < 4 and on (job) up{jobs} offset 5m and on (job) up{jobs}"


# Each text is the remedy. The rules find their targets by the job's name, because one that is down exports nothing.
SET_UP = Status(
    "job",
    State("Set the metrics path to /proxy/metrics", WARNING,
          f"etcd_server_has_leader{P} unless on (job) gatehouse_proxy_build_info{P}"),
    State("Put etcd in the job name, or alerts miss it", WARNING,
          f'etcd_server_has_leader{M[:-1]},job!~"{MEMBER_JOBS.pattern}"}}'),
    State("Put gatehouse-proxy in the job name, or alerts miss it", WARNING,
          f'gatehouse_proxy_build_info{P[:-1]},job!~"{PROXY_JOBS.pattern}"}}'),
    State("Remove etcd or gatehouse-member from the proxies' job name", WARNING,
          f'gatehouse_proxy_build_info{P[:-1]},job=~"{MEMBER_JOBS.pattern}"}}'),
    State("Scrape at least once a minute", WARNING, f"({scraped_rarely(M)}) or ({scraped_rarely(P)})"),
    # During an election, the scrapes of one cluster can also show two leaders, but not for three minutes.
    State("Use one job per cluster, with one target per member", WARNING,
          f"count by (job) (etcd_server_is_leader{M} == 1 and min_over_time(etcd_server_is_leader{M}[3m]) == 1) > 1"),
    State("Keep the etcd_, gatehouse_ and go_info metrics", WARNING,
          f"({METRICS_MISSING}) and {TARGET} etcd_server_id{M} and {TARGET} {recent(M)}"))
