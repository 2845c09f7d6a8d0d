#!/usr/bin/env tests/python
"""The overview's states that overview_test.py does not provoke, from synthetic samples under promtool."""

import json
import subprocess
import unittest

from tests.dashboards import grafana, support

CERTIFICATE, CRL = (f'gatehouse_tls_expiry_timestamp_seconds kind="{kind}"' for kind in ("certificate", "crl"))
CRITICAL, WARNING = (f'ALERTS alertname="GatehouseTest",alertstate="firing",severity="{each}"' for each in ("critical", "warning"))
CORRUPT = 'etcd_debugging_server_alarms server_id="1",alarm_type="CORRUPT"'
ELSEWHERE = 'gatehouse_proxy_service_cluster_instances service="failing"'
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
    ELSEWHERE: 1,
}
PROXY, SERVICES, SET_UP = "Proxies with problems", "Services with problems", "Set-up problems"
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
    (CERTIFICATE, 86400, "Certificates", "Certificate expires within a day", "Degraded"),
    (CERTIFICATE, 2 * 86400, "Certificates", "Certificate expiring", "Degraded"),
    ('etcd_network_known_peers Remote="2"', 1, "Cluster health", "Member not scraped", "Member not scraped"),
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
    ('gatehouse_proxy_cluster_alarm alarm="CORRUPT"', 1, PROXY, "Members report CORRUPT", "Failing"),
    (ELSEWHERE, 1, SERVICES, "Instances failing", "Healthy"),
    (ELSEWHERE, 0, SERVICES, "Down", "Service down"),
    ('gatehouse_proxy_service_lost_instances service="failing"', 1, SERVICES, "Instances lost", "Healthy"),
)


def series(job: str, key: str, value: float | str, target: str = "i") -> grafana.Json:
    metric, _, labels = key.partition(" ")
    instance = "" if labels.startswith("instance=") else f'instance="{target}",'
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
                         expectation(job, "Proxy health" if title in (PROXY, SERVICES, "Proxy health") else "Cluster health", overall)]
        self.check(inputs, expected)

    def test_etcd_without_a_list_of_peers(self) -> None:
        etcd = {key: value for key, value in HEALTHY.items() if key.startswith(("up", "etcd_server", "etcd_mvcc"))} | {"go_info": 1}
        failures = 'etcd_network_peer_sent_failures_total To="2"'
        inputs, expected = [], []
        cases: tuple[tuple[str, float | str | None, str], ...] = (
            (failures, 9, "Healthy"), (failures, "0+60x3", "Member not scraped"),
            ('etcd_network_active_peers Remote="2"', 1, "Member not scraped"),
            ("etcd_server_quota_backend_bytes", None, "Incomplete data"))
        for job, (changed, to, text) in enumerate(cases):
            # Two members report the same peer.
            inputs += [series(str(job), key, value, instance) for key, value in {**etcd, changed: to}.items() if value is not None
                       for instance in ("a", "b")]
            expected.append(expectation(str(job), "Cluster health", text))
        self.check(inputs, expected)

    def test_lag_panels(self) -> None:
        """Each target is compared with one that advances by 1000 a minute."""
        inputs, expected = [], []
        for board, title, metric in (("cluster", "Replication lag", "etcd_server_proposals_committed_total"),
                                     ("proxy", "Mirror lag", "gatehouse_proxy_cache_revision")):
            for name, newest, own, lag in (("scraped earlier", "5000+1000x3", "4010+1000x3", 0), ("stuck", "5000+1000x3", "5000+0x3", 1000),
                                           ("restored", "5000 6000 20 1020", "5000 6000 10 1010", 0),
                                           ("new", "_ _ 5000 6000", "_ _ 4010 5010", 0)):
                job = f"{title} {name}"
                inputs += [series(job, f'{metric} instance="other"', newest), series(job, metric, own)]
                query = grafana.expand(grafana.panels(board)[title]["targets"][0]["expr"], {"job": job, "instance": "i"})
                expected.append({"expr": f"sum({query})", "eval_time": "3m", "exp_samples": [{"value": lag}]})
        self.check(inputs, expected)

    def test_idle_mirrors_that_were_loaded_at_different_revisions(self) -> None:
        metric = "gatehouse_proxy_cache_revision"
        query = grafana.expand(grafana.panels("proxy")["Mirror lag"]["targets"][0]["expr"], {"job": "j", "instance": ".*"})
        self.check([series("j", f'{metric} instance="other"', 5000), series("j", metric, 10)],
                   [{"expr": f"sum({query})", "eval_time": "3m", "exp_samples": [{"value": 0}]}])

    def test_alerts_of_other_programs(self) -> None:
        """Grafana expands an All without values to ()."""
        query = grafana.expand(grafana.TILES["Firing alerts"]["targets"][0]["expr"], {"job": "etcd", "proxy_job": "()"})
        alerts = [{"series": f'ALERTS{{{labels},alertstate="firing",severity="critical"}}', "values": "1+0x3"}
                  for labels in ('alertname="DiskFull"', 'alertname="etcdOfSomebodyElse"', 'alertname="DiskFull",job="etcd"')]
        self.check(alerts, [{"expr": query, "eval_time": "3m", "exp_samples": []}])

    def test_rare_scrapes(self) -> None:
        query = grafana.expand(grafana.TILES[SET_UP]["targets"][0]["expr"], {"job": "etcd-.*", "proxy_job": "none"})
        code, = (code for code, tile in grafana.mappings(SET_UP).items() if tile["text"] == "Scrape at least once a minute")
        self.check([series("etcd-rare", "up", "1 _ " * 6), series("etcd-often", "up", "1+0x11"), series("etcd-new", "up", "_x9 1 1")],
                   [{"expr": query, "eval_time": "10m", "exp_samples": [{"labels": '{job="etcd-rare"}', "value": int(code)}]}])

    def check(self, inputs: list[grafana.Json], expected: list[grafana.Json]) -> None:
        file = support.WORK / "states.yml"
        file.write_text(json.dumps({"tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": expected}]}))
        done = subprocess.run([support.prometheus_bin() / "promtool", "test", "rules", file], capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, 0, "\n".join(line[-200:] for line in (done.stdout + done.stderr).splitlines()))


if __name__ == "__main__":
    support.main()
