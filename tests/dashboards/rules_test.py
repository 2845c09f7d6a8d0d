#!/usr/bin/env tests/python
"""Dashboards and rules as files: up to date, well-formed, and each alert with a scene in which it fires.

    rules_test.py [TEST]
"""

import json
import re
import subprocess
import sys
import unittest

import calls
import model
import panels

from tests.dashboards import community, grafana, promql, support
from tests.dashboards.support import DASHBOARDS, HERE, RULES

# Gauges of members and proxies, without "gatehouse_", that signal no fault of their own.
INFORMATIONAL = {
    "autopilot_enabled", "autopilot_recent_replacements", "backup_revision", "backup_snapshot_timestamp_seconds",
    "backup_verified_revision", "backup_writer", "database_adopted", "rest_requests_in_flight", "response_memory_bytes",
    "response_memory_limit_bytes", "response_memory_waiting", "proxy_build_info", "proxy_cache_bytes", "proxy_cache_revision",
    "proxy_client_connections", "proxy_mirrors_by_use", "proxy_rest_requests_in_flight", "proxy_service_changed_timestamp_seconds",
    "proxy_services_unavailable", "proxy_upstream_requests_in_flight", "proxy_upstream_watches", "proxy_watchers", "backup_enabled",
    "build_info", "proxy_mirrors_watched",
    "auth_enabled", "tls_shared_ca", "tls_trust_checksum", "tls_trust_entries",  # configuration, which doctor reports
    "backup_snapshot_consecutive_failures",  # for doctor; the alert uses the counter of failures
    "proxy_cluster_alarm",  # repeats etcd_debugging_server_alarms
    "proxy_kept_instances", "proxy_service_kept_instances", "proxy_service_lost_instances",  # repeat proxy_host_lost_instances
    "proxy_top_granted_leases", "proxy_top_watches", "proxy_top_written_bytes",  # say who, after another alert
    "proxy_queue_waiting_calls",  # any burst raises it; only a lasting backlog has an alert
    "proxy_service_cluster_instances",  # only suppresses GatehouseServiceDown
}


def run(*argv):
    return subprocess.run([str(word) for word in argv], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)


class Files(unittest.TestCase):
    def test_grafana_files_are_what_the_table_says(self):
        done = run(sys.executable, DASHBOARDS / "generate", "--check")
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_panels_fill_the_width_and_do_not_overlap(self):
        for path in sorted((DASHBOARDS / "grafana").glob("*.json")):
            taken = set()
            for panel in json.loads(path.read_text())["panels"]:
                place = panel["gridPos"]
                self.assertLessEqual(place["x"] + place["w"], 24, (path.name, panel["title"]))
                cells = {(x, y) for x in range(place["x"], place["x"] + place["w"])
                         for y in range(place["y"], place["y"] + place["h"])}
                self.assertFalse(cells & taken, (path.name, panel["title"]))
                taken |= cells

    def test_titles_are_unique_within_a_dashboard(self):
        for name, dashboard in panels.ALL.items():
            titles = [panel.title for _, row in dashboard.rows for panel in row]
            self.assertEqual(len(titles), len(set(titles)), name)

    def test_each_limit_is_the_threshold_of_its_alert(self) -> None:
        severities = {model.Level.WARNING: "warning", model.Level.CRITICAL: "critical"}
        thresholds = {(rule["alert"], rule["labels"]["severity"], float(number) / (100 if rule["expr"].startswith("100 *") else 1))
                      for rule in support.rules() if "alert" in rule for number in re.findall(r"> ([\d.]+)", rule["expr"])}
        drawn = {(limit.alert, severities[limit.level], limit.value)
                 for board in panels.ALL.values() for _, row in board.rows for panel in row for limit in panel.limits
                 if limit.alert}
        self.assertTrue(drawn)
        self.assertEqual(drawn - thresholds, set())

    def test_rules_and_dashboards_select_the_same_jobs_and_calls(self) -> None:
        text = "".join(path.read_text() for path in RULES)
        self.assertEqual(set(re.findall(r'job=~"(.*?)"', text)), {model.MEMBER_JOBS.pattern, model.PROXY_JOBS.pattern})
        self.assertIn(f'grpc_code=~"{calls.SERVER_ERRORS}"', text)
        self.assertIn(f'grpc_method!~"{calls.SLOW_BY_DESIGN}"', text)

    def test_rate_windows_hold_several_samples_at_one_scrape_a_minute(self) -> None:
        windows = {grafana.rate_interval(board, target) for board in grafana.BOARDS for panel in grafana.panels(board).values()
                   for target in panel["targets"] if "$__rate_interval" in target["expr"]}
        self.assertEqual(windows, {"4m"})
        for rule in support.rules():
            self.assertNotRegex(rule["expr"], r"\[(\d+s|[12]m)\]")

    def test_alerts_of_the_mixin_have_their_names(self):
        named = {rule["alert"] for rule in support.rules() if rule.get("alert", "").startswith("etcd")}
        self.assertEqual(named, community.ALERTS)

    def test_each_alert_says_what_how_much_and_what_to_do(self):
        for rule in support.rules():
            if "alert" in rule:
                self.assertEqual(set(rule["annotations"]), {"summary", "description", "action", "runbook_url"}, rule["alert"])
                self.assertIn(rule["labels"]["severity"], ("warning", "critical"), rule["alert"])

    def test_promtool_check(self):
        promtool = support.prometheus_bin() / "promtool"
        for words in (("check", "rules", *RULES), ("check", "config", DASHBOARDS / "prometheus/prometheus.yml")):
            done = run(promtool, *words)
            self.assertEqual(done.returncode, 0, done.stdout)

    def test_promtool_test_rules(self):
        done = run(support.prometheus_bin() / "promtool", "test", "rules", *sorted(HERE.glob("*.rules.test.yml")))
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_each_alert_has_a_scene(self):
        scenes = "".join(path.read_text() for path in HERE.glob("*.rules.test.yml"))
        for rule in support.rules():
            if "alert" in rule:
                # Only expected samples count: a query may expect that the alert does not fire.
                fires = f'ALERTS{{alertname="{rule["alert"]}",alertstate="firing",severity="{rule["labels"]["severity"]}"'
                self.assertTrue(f"labels: '{fires}" in scenes, fires)

    def test_each_alert_links_to_the_section_that_names_it(self):
        """Also fails when an alert is renamed or removed while the manual still lists it."""
        sections = (DASHBOARDS.parent / "docs/alerts.md").read_text().split("\n## ")[1:]
        documented = {(name, "/alerts.md#" + re.sub(r"[^\w -]", "", section.partition("\n")[0]).lower().replace(" ", "-"))
                      for section in sections for name in re.findall(r"`((?:etcd|Gatehouse)[A-Z]\w+)`", section)}
        links = [(rule["alert"], *rule["annotations"]["runbook_url"].split("}}")) for rule in support.rules() if "alert" in rule]
        self.assertEqual({(name, path) for name, _, path in links}, documented)
        self.assertEqual(len({base for _, base, _ in links}), 1)

    def test_each_fault_gauge_has_a_banner_a_state_and_an_alert(self) -> None:
        root = DASHBOARDS.parent
        gauges = set(re.findall(r"`gatehouse_(?!gateway_)(\w+)` \| gauge", (root / "docs/reference/metrics.md").read_text()))
        self.assertLess(INFORMATIONAL, gauges)
        faults = {f"gatehouse_{name}" for name in gauges - INFORMATIONAL} | {
            "etcd_debugging_server_alarms", "etcd_network_active_peers", "etcd_server_has_leader", "etcd_server_quota_backend_bytes",
            "process_open_fds"}
        for place, text in (("banners", "".join((root / "etcd/ui" / name).read_text() for name in ("health.js", "faults.js"))),
                            ("overview", json.dumps(grafana.BOARDS["overview"])),
                            ("rules", "".join(path.read_text() for path in RULES))):
            self.assertEqual(faults - set(re.findall(r"\w+", text)), set(), f"add these to the {place} or to INFORMATIONAL")

    def test_uids_are_stable_and_links_use_them(self):
        uids = {name: f"gatehouse-{name}" for name in ("overview", "cluster", "disk", "store", "operations", "proxy")}
        self.assertEqual({name: board["uid"] for name, board in grafana.BOARDS.items()}, uids)
        self.assertLessEqual(set(re.findall(r'"/d/([^?]+)', json.dumps(grafana.BOARDS))), set(uids.values()))

    def test_single_values_are_current_and_not_green_by_default(self):
        for board in grafana.BOARDS.values():
            for panel in board["panels"]:
                if panel["type"] == "stat":
                    self.assertTrue(all(each["instant"] and not each["range"] for each in panel["targets"]), panel["title"])
                    self.assertNotIn("green", json.dumps(panel["fieldConfig"]["defaults"]["thresholds"]), panel["title"])


class Promql(unittest.TestCase):
    def test_always_valued(self):
        for query, valued in (
                ("a > 5", "a > bool 5"), ('count(up{job=~"x>y"} == 0)', 'count(up{job=~"x>y"} == bool 0)'),
                ("a >= 4 and b < 0.5", "a >= bool 4 and b < bool 0.5"), ("a > bool 1", "a > bool 1"), ("a / b", "a / b")):
            self.assertEqual(promql.always_valued(query), valued)

    def test_metrics_of(self):
        for query, names in (
                ('histogram_quantile(0.99, sum by (job, le) (rate(x_bucket{a!="b"}[5m])))', {"x_bucket"}),
                ("scalar(max(a)) - b", {"a", "b"}), ("a == 0 and on (job) level:c:sum > 0", {"a", "level:c:sum"}),
                ("predict_linear(a[4h], 4 * 3600) > b", {"a", "b"})):
            self.assertEqual(promql.metrics_of(query), names)


if __name__ == "__main__":
    support.main()
