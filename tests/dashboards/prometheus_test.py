#!/usr/bin/env tests/python
"""Every panel and every rule, asked of a real Prometheus that scrapes three members and a proxy under a little load.

    prometheus_test.py [--member PROGRAM] [--proxy PROGRAM] [TEST]
"""

import base64
import os
import subprocess
import time
import unittest

from tests.dashboards import community, grafana, load, promql, support
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for

DATA_TIMEOUT_S = 90.0  # for all queries together: some histograms fill slowly, such as that of the round trips
# These list events that the load does not cause. So do the overview's tiles.
MAY_BE_EMPTY = {"Time spent waiting", "Failed requests", "Failed gRPC requests", "Autopilot actions", "Alarms"}


def setUpModule():
    program = support.PROGRAMS
    (support.WORK / "backup").mkdir()
    etcd = cluster.EtcdCluster(3, support.WORK / "members", kind=program["member"],
                               flags=[f"--backup-to={support.WORK}/backup"])
    unittest.addModuleCleanup(etcd.stop)
    etcd.start()
    dns_port = cluster.free_port()
    services = support.WORK / "services.d"
    services.mkdir()
    (services / "member.yaml").write_text(f"services: [{{name: member, port: {etcd.endpoints[0].rpartition(':')[2]}}}]\n")
    (services / "file.yaml").write_text(f"templates: [{{source: /dev/null, destination: {support.WORK}/file, keys: /t/}}]\n")
    (services / "file.yaml").chmod(0o644)
    proxy = cluster.Proxy(etcd.endpoints, program["proxy"], support.WORK / "proxy",
                          flags=["--mirror=k", f"--dns-addr=127.0.0.1:{dns_port}", "--dns-zones=cluster.local",
                                 f"--services-dir={services}"])
    unittest.addModuleCleanup(proxy.stop)
    proxy.start()
    ports = [int(endpoint.rsplit(":")[-1]) for endpoint in etcd.endpoints]
    lost = b'{"host_name":"gone","retention":3600,"instances":{"local/cluster/member/gone":{}}}'
    load.post(ports[0], "/v3/kv/put?key=/skydns-hosts/known/gone", {"value": base64.b64encode(lost).decode()})
    Live.members = [(port, "/metrics") for port in ports]
    Live.proxies = [(proxy.port, "/proxy/metrics")]
    tls = certificates.make(support.WORK / "tls")
    secure = cluster.EtcdCluster(1, support.WORK / "secure", kind=program["member"], tls=tls,
                                 flags=[f"--client-crl-file={certificates.empty_crl(tls)}"])
    secure_port = unittest.enterModuleContext(secure).members[0].health_port
    Live.secure = [(secure_port, "/metrics")]
    secure_proxy = cluster.Proxy([secure.members[0].client_url], program["proxy"],
                                 flags=[f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}"])
    Live.proxies.append((unittest.enterModuleContext(secure_proxy).port, "/proxy/metrics"))
    gateway_port = cluster.free_port()
    gateway = subprocess.Popen([program["proxy"], "gateway", "start", f"--listen-addr=127.0.0.1:{cluster.free_port()}",
                                f"--metrics-addr=127.0.0.1:{gateway_port}", f"--endpoints={etcd.endpoints[0]}"])
    unittest.addModuleCleanup(unittest.enterModuleContext(gateway).kill)
    wait_for(lambda: cluster.http_get(gateway_port, "/metrics"), "the gateway")
    Live.gateways = [(gateway_port, "/metrics")]
    # The alarm metric is absent until an alarm has been raised.
    for action in ("ACTIVATE", "DEACTIVATE"):
        for alarm in ("NOSPACE", "CORRUPT"):
            load.post(ports[0], "/v3/maintenance/alarm", {"action": action, "alarm": alarm, "memberID": "1"})
    work = load.Load([*ports, proxy.port], proxy.endpoint, dns_port)
    Live.load = unittest.enterModuleContext(work)
    Live.prometheus = support.Prometheus({"etcd": ("/metrics", etcd.endpoints), "secure": ("/metrics", [f"127.0.0.1:{secure_port}"]),
                                          "gateway": ("/metrics", [f"127.0.0.1:{gateway_port}"]),
                                          "gatehouse-proxy": ("/proxy/metrics", [proxy.endpoint, secure_proxy.endpoint])})
    unittest.enterModuleContext(Live.prometheus)
    for port, path in Live.members:  # some families appear only after the first request or probe of a peer
        wait_for(lambda port=port, path=path: all(map(support.Page(port, path).labels.get, community.METRICS)),
                 "the metrics of community.py")
    wait_for(lambda: "gatehouse_proxy_service_cluster_instances" in support.Page(proxy.port, "/proxy/metrics").families,
             "the proxy to notice the lost host")
    Live.deadline = time.monotonic() + DATA_TIMEOUT_S


class Live(unittest.TestCase):
    members = proxies = gateways = secure = prometheus = load = deadline = None

    def exported(self, where):
        families = {}
        for port, path in where:
            families.update(support.Page(port, path).families)
        return families

    def problem_of(self, query, families, may_be_empty=False):
        """Why the query is no good, None when it is."""
        if "gatehouse_proxy_template_" in query and os.geteuid() != 0:
            return None  # only root can declare a template
        for name in promql.metrics_of(query):
            if ":" in name or name in ("up", "ALERTS"):
                continue  # made by Prometheus: by a recording rule, or by itself
            if name == "go_info":
                continue  # identifies etcd, which deployments_test.py runs
            if promql.family_of(name, families) is None:
                return f"nobody exports {name}"
        valued = promql.always_valued(query)
        if may_be_empty:
            self.prometheus.ask(valued)  # raises for one that it does not understand
            return None
        try:
            wait_for(lambda: self.prometheus.ask(valued), "data", max(1.0, self.deadline - time.monotonic()))
        except TimeoutError:
            return f"no data for {valued}" + (f"; the load ended: {self.load.error!r}" if self.load.error else "")
        return None

    def check_panels(self, name, jobs, where):
        """Runs the queries of the generated JSON with All selected, as instant and as range queries."""
        board, families = grafana.BOARDS[name], self.exported(where)

        def all_found():
            variables = grafana.select_all(self.prometheus, board)
            return variables["job"] == jobs and all(variables.values()) and variables

        variables = wait_for(all_found, f"the variables of {name}")
        for title, panel in grafana.panels(name).items():
            for target in panel["targets"]:
                with self.subTest(dashboard=name, panel=title):
                    query = grafana.expand(target["expr"], variables)
                    self.assertIsNone(self.problem_of(query, families, title in MAY_BE_EMPTY or title in grafana.TILES))
                    self.prometheus.api("query_range", query=query, start=time.time() - 60, end=time.time(), step=5)

    def test_panels_of_members(self):
        for name in sorted(grafana.BOARDS.keys() - {"proxy", "overview"}):
            self.check_panels(name, "etcd|secure", self.members + self.secure)

    def test_panels_of_the_proxy(self):
        self.check_panels("proxy", "gatehouse-proxy", self.proxies)

    def test_panels_of_the_overview(self):
        self.check_panels("overview", "etcd|secure", self.members + self.secure + self.proxies)

    def test_rules(self):
        families = self.exported(self.members + self.proxies + self.secure + self.gateways)
        rules = support.rules_of(self.prometheus)
        self.assertEqual(len(rules), len(support.rules()))
        problems = [(rule.get("alert") or rule["record"], problem) for rule in rules
                    if (problem := self.problem_of(rule["expr"], families))]
        self.assertEqual(problems, [])
        for rule in rules:
            if "record" in rule:
                wait_for(lambda: self.prometheus.ask(rule["record"]), rule["record"])

    def test_rules_are_evaluated_without_error(self):
        wait_for(lambda: all(rule["health"] != "unknown" for group in self.prometheus.api("rules")["groups"]
                             for rule in group["rules"]), "the first evaluation")
        for group in self.prometheus.api("rules")["groups"]:
            for rule in group["rules"]:
                self.assertEqual(rule["health"], "ok", (rule["name"], rule.get("lastError")))

    def test_what_nobody_exports_is_found_out(self):
        """The checks above can fail: a panel of a metric that does not exist, and one whose labels match nothing."""
        families = self.exported(self.members)
        self.assertEqual(self.problem_of("rate(etcd_server_no_such_thing_total[30s])", families),
                         "nobody exports etcd_server_no_such_thing_total")
        deadline, self.deadline = self.deadline, time.monotonic()
        self.assertIn("no data", self.problem_of('etcd_server_has_leader{instance="nobody"}', families))
        self.assertIn("no data", self.problem_of('count(up{job="nobody"} == 0)', families))
        self.deadline = deadline

    def test_metrics_that_others_query(self):
        for port, path in self.members:
            page = support.Page(port, path)
            for family, (kind, labels) in community.METRICS.items():
                self.assertEqual(page.families.get(family), kind, family)
                self.assertEqual(page.labels[family], {tuple(sorted(labels))}, family)


if __name__ == "__main__":
    support.main()
