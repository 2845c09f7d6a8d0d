#!/usr/bin/env tests/python
"""The overview's states that overview_test.py does not provoke, from synthetic samples under promtool."""

import json
import subprocess
import unittest

from tests.dashboards import grafana, support

CERTIFICATE, CRL = (f'gatehouse_tls_expiry_timestamp_seconds kind="{kind}"' for kind in ("certificate", "crl"))
CRITICAL, WARNING = (f'ALERTS alertname="A",alertstate="firing",severity="{each}"' for each in ("critical", "warning"))
CORRUPT = 'etcd_debugging_server_alarms server_id="1",alarm_type="CORRUPT"'
# One target that is both a healthy member and a healthy proxy. A key is a metric, optionally followed by labels.
HEALTHY: dict[str, float | str | None] = {
    "up": 1, "etcd_server_has_leader": 1, "etcd_server_is_leader": 1, "etcd_server_is_learner": 0,
    'etcd_server_id server_id="1"': 1, 'etcd_network_known_peers Remote="1"': 1,
    "etcd_server_proposals_applied_total": 9, "etcd_server_proposals_committed_total": 9,
    "etcd_server_quota_backend_bytes": 100, "etcd_mvcc_db_total_size_in_bytes": 79,
    "gatehouse_disk_stalled": 0, "gatehouse_disk_free_bytes": 3e9, "gatehouse_disk_size_bytes": 1e12,
    "gatehouse_database_damaged": 0, "gatehouse_database_adopted": 0,
    "gatehouse_client_memory_bytes": 49, "gatehouse_client_memory_max_bytes": 100,
    "gatehouse_backup_enabled": 1, "gatehouse_backup_age_seconds": 1, "gatehouse_backup_revision": 1,
    "gatehouse_autopilot_enabled": 1, "gatehouse_autopilot_blocked": 0, "gatehouse_autopilot_paused": 0,
    "gatehouse_autopilot_replacements_stopped": 0, CERTIFICATE: 15 * 86400, "gatehouse_tls_last_reload_successful": 1,
    'gatehouse_proxy_upstream_healthy endpoint="a"': 1,
    "process_open_fds": 89, "process_max_fds": 100, "gatehouse_proxy_services_registered": 1,
    'gatehouse_proxy_service_healthy service="up"': 1, 'gatehouse_proxy_service_drained service="up"': 0,
    'gatehouse_proxy_service_healthy service="drained"': 1, 'gatehouse_proxy_service_drained service="drained"': 1,
    'gatehouse_proxy_service_healthy service="failing"': 0, 'gatehouse_proxy_service_drained service="failing"': 0,
}
PROXY = "Proxies with problems"
# The series that differs, its value, a panel, that panel's state, and the state of the cluster or the proxy job.
CASES: tuple[tuple[str, float | str | None, str, str, str], ...] = (
    ("up", 1, "Certificates", "Valid", "Healthy"),
    ("gatehouse_autopilot_standby", 1, "Members", "Standby", "Degraded"),
    ('gatehouse_member_condition cause="abandoned"', 1, "Members", "Data conflict", "Degraded"),
    ("gatehouse_disk_stalled", 1, "Members", "Disk stalled", "Degraded"),
    ("gatehouse_disk_stalled", None, "Members", "Incomplete data", "Incomplete data"),
    ("gatehouse_disk_free_bytes", 2e9, "Members", "Disk space low", "Degraded"),
    ('etcd_network_active_peers Remote="1"', 0, "Members", "Peer disconnected", "Degraded"),
    ("etcd_server_proposals_applied_total", 8, "Members", "Lagging", "Degraded"),
    ("etcd_server_proposals_committed_total", "9 9 9 90000", "Members", "Leader", "Healthy"),
    ("etcd_server_proposals_committed_total", "90000 90000 9 9", "Members", "Leader", "Healthy"),
    ("etcd_mvcc_db_total_size_in_bytes", 81, "Members", "Near quota", "Degraded"),
    ("gatehouse_client_memory_bytes", 51, "Members", "Client memory high", "Degraded"),
    ("etcd_server_is_learner", 1, "Members", "Learner", "Healthy"),
    (CRITICAL, 1, "Members", "Critical alert", "Critical alert"),
    (WARNING, 1, "Members", "Warning alert", "Degraded"),
    (CRITICAL, 1, "Firing alerts", "Critical", "Critical alert"),
    (WARNING, 1, "Firing alerts", "Warning", "Degraded"),
    (CERTIFICATE, 1, "Certificates", "Certificate expired", "Degraded"),
    (CRL, 1, "Certificates", "CRL overdue", "Degraded"),
    (CORRUPT, 1, "Integrity", "CORRUPT alarm", "CORRUPT alarm"),
    ("gatehouse_database_adopted", 1, "Integrity", "Adopted, not confirmed", "Healthy"),
    ("gatehouse_backup_age_seconds", 61, "Backup", "Stale", "Degraded"),
    ("gatehouse_backup_age_seconds", None, "Backup", "No data", "Incomplete data"),
    ("gatehouse_backup_revision", 0, "Backup", "No restorable point", "Degraded"),
    ("gatehouse_backup_damage_timestamp_seconds", 1, "Backup", "Damage found", "Degraded"),
    ("gatehouse_backup_other_writers", 1, "Backup", "Target shared", "Degraded"),
    ("gatehouse_backup_failures_total", "0 0 1 1", "Backup", "Recent failures", "Degraded"),
    ("gatehouse_autopilot_blocked", 1, "Autopilot", "Blocked", "Degraded"),
    ("gatehouse_autopilot_replacements_stopped", 1, "Autopilot", "Replacements stopped", "Degraded"),
    ("gatehouse_autopilot_enabled", 0, "Autopilot", "Off", "Healthy"),
    ('up instance="gone",host="h",group="g"', "1 1 0 stale", "Proxy health", "Healthy", "Healthy"),
    ('up instance="gone",group="g"', "1 1 0 stale", PROXY, "Not scraped", "Incomplete data"),
    ('up instance="down",host="h",group="g"', 0, PROXY, "Down", "Failing"),
    ("up", "1 1 1 stale", PROXY, "Not scraped", "Incomplete data"),
    ('gatehouse_proxy_upstream_healthy endpoint="a"', None, PROXY, "Incomplete data", "Incomplete data"),
    ('gatehouse_proxy_upstream_healthy endpoint="b"', 0, PROXY, "Member excluded", "Degraded"),
    ('gatehouse_proxy_upstream_healthy route="r"', 0, PROXY, "No healthy member", "Failing"),
    ("gatehouse_proxy_services_registered", 1, "Proxy health", "Healthy", "Healthy"),
    ("gatehouse_proxy_services_registered", 0, PROXY, "Services not registered", "Failing"),
    ("gatehouse_proxy_host_lost_instances", 1, PROXY, "Reports a lost host", "Degraded"),
    ("gatehouse_proxy_declarations_rejected", 1, PROXY, "Declaration rejected", "Degraded"),
    ("gatehouse_proxy_template_current", 0, PROXY, "Template out of date", "Degraded"),
    ("process_open_fds", 91, PROXY, "Descriptors low", "Degraded"),
    ("process_open_fds", 91, "Members", "Descriptors low", "Degraded"),
    ("gatehouse_proxy_cache_serving", 0, PROXY, "Mirror not serving", "Degraded"),
    ("gatehouse_client_memory_bytes", 51, PROXY, "Client memory high", "Degraded"),
    (CERTIFICATE, 1, PROXY, "Certificate expired", "Failing"),
    (CRITICAL, 1, PROXY, "Critical alert", "Failing"),
    (WARNING, 1, PROXY, "Warning alert", "Degraded"),
)


def series(job: str, key: str, value: float | str) -> grafana.Json:
    metric, _, labels = key.partition(" ")
    instance = "" if labels.startswith("instance=") else 'instance="i",'
    return {"series": f'{metric}{{job="{job}",{instance}{labels}}}',
            "values": value if isinstance(value, str) else f"{value}+0x3"}


def expectation(job: str, title: str, text: str) -> grafana.Json:
    query = grafana.expand(grafana.TILES[title]["targets"][0]["expr"], {"job": job, "proxy_job": job})
    code, = (code for code, tile in grafana.mappings(title).items() if tile["text"] == text)
    return {"expr": f"sum by (job) ({query})", "eval_time": "3m",
            "exp_samples": [{"labels": f'{{job="{job}"}}', "value": int(code)}]}


class States(unittest.TestCase):
    def test_states(self) -> None:
        inputs, expected = [], []
        for index, (changed, to, title, text, overall) in enumerate(CASES):
            job = f"{index} {text}"
            inputs += [series(job, key, value) for key, value in {**HEALTHY, changed: to}.items() if value is not None]
            expected += [expectation(job, title, text),
                         expectation(job, "Proxy health" if title in (PROXY, "Proxy health") else "Cluster health", overall)]
        file = support.WORK / "states.yml"
        file.write_text(json.dumps({"tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": expected}]}))
        done = subprocess.run([support.prometheus_bin() / "promtool", "test", "rules", file], capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, "\n".join(line[-200:] for line in (done.stdout + done.stderr).splitlines()))


if __name__ == "__main__":
    support.main()
