#!/usr/bin/env tests/python
"""Healthy systems show nothing alarming, and faults show with their cause, however Prometheus scrapes them.

Gatehouse and etcd run side by side. Each is scraped every 15 s and every minute, with each set of labels in labels.py.
The intervals and the alerts' delays are the real ones, so the test takes about 15 minutes, mostly waiting.
"""

import dataclasses
import os
import pathlib
import time
import unittest
from collections.abc import Callable, Iterator

from tests.dashboards import grafana, labels, support
from tests.dashboards.systems import System
from tests.lib import cluster, etcd_rest
from tests.lib.certificates import Certificates
from tests.lib.relay import Relay

INTERVALS = ("15s", "1m")
FIRST_RATES_S = 140  # until each target has two samples
HEALTHY_S = 280  # lag is measured against samples that are two minutes old
FAULT_TIMEOUT_S = 420
MIRRORS = ("--mirror=/busy/", "--mirror=/quiet/")

# What panels say about the features that a system lacks.
NONE_REPORTED = "None reported"
NO_PEERS = {"Requires several members"}
NO_TLS_OR_BACKUP = {"Requires Gatehouse with TLS", "Requires --backup-to"}
NO_TEMPLATES = set() if os.geteuid() == 0 else {"Requires declared templates"}
NO_PROXY_FLAGS = {"Requires --mirror", "Requires --dns-addr and queries", "Requires declared services", "Requires declared templates"}
ETCD = NO_TLS_OR_BACKUP | NO_TEMPLATES | {"Requires Gatehouse"}
NO_HISTOGRAM = "Requires requests, and --metrics=extensive on etcd"
NO_LINEARIZABLE_READS = "Requires linearizable reads from a mirror"  # these need --mirror or concurrent readers, and a recent etcd

# Any value above zero would look like a fault in these panels.
FAULT_PANELS = {
    "Request errors at members", "Request errors at proxies", "Leader changes", "Leader changes in 24 hours", "Replication lag",
    "Peer send failures", "Failed requests", "Disk stalled", "Backup failures and damage", "Database state", "Alarms",
    "Limits reached", "Failed TLS reloads", "Retries", "Retries refused", "Failed gRPC requests", "Unavailable mirrors", "Mirror lag",
    "Slow watchers moved", "DNS messages dropped", "Lost instances", "Time unhealthy", "Instances not registered",
    "Rejected declarations"}
# Zero would in these.
HEALTH_PANELS = {"Members with a leader", "Leaders", "Peer connections", "Upstream health", "Minimum healthy members", "Template status"}
# A busy test machine is really slow at times, so these may be pending, and latencies may cross their limits.
LATENCY_ALERTS = ("etcdGRPCRequestsSlow|etcdMemberCommunicationSlow|etcdHighFsyncDurations|etcdHighCommitDurations|"
                  "GatehouseProxyMemberSlow")


@dataclasses.dataclass
class View:
    """The dashboards with the jobs of one system selected, for one scrape interval and one set of labels."""

    system: System
    prometheus: support.Prometheus
    interval: str
    job: str
    proxy_job: str

    def __str__(self) -> str:
        return f"{self.job} every {self.interval}"

    def draw(self, board: str, title: str, since: float | None = None) -> dict[str, list[float]]:
        variables = {"job": self.proxy_job if board == "proxy" else self.job, "proxy_job": self.proxy_job, "instance": ".*"}
        now = time.time()
        return grafana.draw(self.prometheus, board, title, variables, (since or now, now))

    def tiles(self, title: str, since: float | None = None) -> list[tuple[str, grafana.Json]]:
        return [(name, grafana.mappings(title)[f"{code:.0f}"])
                for name, codes in self.draw("overview", title, since).items() for code in set(codes)]

    def faults(self, title: str) -> list[str]:
        return sorted(tile["text"] for _, tile in self.tiles(title) if tile["color"] != "green")

    def names(self, title: str) -> set[str]:
        """The services or alerts that a panel lists."""
        return {name.split()[-1] for name, _ in self.tiles(title)}

    def highest(self, board: str, title: str) -> float:
        return max((max(values) for values in self.draw(board, title).values()), default=0)

    def exceeds_limit(self, title: str) -> bool:
        return self.highest("overview", title) > limits_of(grafana.panels("overview")[title])[0]

    def descriptions(self, alert: str) -> list[str]:
        return [each["annotations"]["description"] for each in self.prometheus.api("alerts")["alerts"]
                if each["labels"]["alertname"] == alert and each["labels"]["job"] in (self.job, self.proxy_job)]


def limits_of(panel: grafana.Json) -> list[float]:
    return [step["value"] for step in panel["fieldConfig"]["defaults"]["thresholds"]["steps"][1:]]


def lasting_certificates() -> Certificates:
    """Those of tests/lib expire in two days, which is a fault."""
    directory = support.WORK / "pki"
    for words in (("create-ca",), ("issue", "member", "all", "--hosts=127.0.0.1")):
        done = cluster.command(pathlib.Path(support.PROGRAMS["member"]).with_name("gatehousectl"), "cert", "--dir", directory, *words)
        assert done.returncode == 0, done.stderr
    return Certificates(directory / "ca.crt", directory / "member-all.crt", directory / "member-all.key")


class Deployments(unittest.TestCase):
    """The tests run in the order of their names, and each adds faults to those of the previous one."""

    defaults: System
    features: System
    clusters: list[System]
    relays: list[Relay]
    views: list[View]
    started: float

    @classmethod
    def setUpClass(cls) -> None:
        ours = support.PROGRAMS["member"]
        cls.defaults = cls.enterClassContext(
            System("defaults", NO_PEERS | NO_TLS_OR_BACKUP | NO_PROXY_FLAGS | {NO_LINEARIZABLE_READS}, 1, ours))
        cls.defaults.add_proxy()
        (support.WORK / "backup").mkdir()
        cls.features = cls.enterClassContext(System("features", NO_PEERS | NO_TEMPLATES, 1, ours,
                                                    ["--autopilot", f"--backup-to={support.WORK}/backup"], lasting_certificates()))
        cls.features.add_proxy(*MIRRORS, *cls.features.host_flags())
        cls.clusters = [cls.enterClassContext(System(name, off, 3, kind)) for name, off, kind in (
            ("ours", NO_TLS_OR_BACKUP | NO_TEMPLATES, ours), ("stock-37", ETCD, cluster.ETCD_37),
            ("stock-34", ETCD | {NO_HISTOGRAM, NO_LINEARIZABLE_READS}, cluster.ETCD_34))]
        cls.relays = [cls.enterClassContext(Relay(system.members[0].endpoint)) for system in cls.clusters]
        for system, relay in zip(cls.clusters, cls.relays, strict=True):
            system.add_proxy(*MIRRORS, *system.host_flags())
            system.add_proxy(*MIRRORS, endpoints=[relay.endpoint])
        systems = [cls.defaults, cls.features, *cls.clusters]
        for system in systems:
            system.start_load()
        cluster.wait_for(lambda: all(b"gatehouse_proxy_services_registered 2" in cluster.http_get(each.proxies[0].port, "/proxy/metrics")[1]
                                     for each in systems if each.services), "the services to be registered")
        cls.views = [view for interval in INTERVALS for view in cls.scrape(systems, interval)]
        cls.started = time.time()

    @classmethod
    def scrape(cls, systems: list[System], interval: str) -> list[View]:
        prometheus = support.Prometheus({})
        prometheus.config["global"] = {"scrape_interval": interval, "evaluation_interval": interval}
        views = []
        for system in systems:
            for scheme in labels.SCHEMES:
                jobs = [scheme(system.name, labels.MEMBER, [f"127.0.0.1:{each.health_port}" for each in system.members]),
                        scheme(system.name, labels.PROXY, [each.endpoint for each in system.proxies])]
                prometheus.config["scrape_configs"] += jobs
                views.append(View(system, prometheus, interval, *(job["job_name"] for job in jobs)))
        cls.enterClassContext(prometheus)
        return views

    def expect(self, systems: list[System], what: str, observe: Callable[[View], object], expected: object = True) -> None:
        """Waits until every view of the systems shows what is expected."""
        deadline = time.monotonic() + FAULT_TIMEOUT_S
        for view in (each for each in self.views if each.system in systems):
            while (shown := observe(view)) != expected and time.monotonic() < deadline:
                time.sleep(5)
            with self.subTest(what, view=str(view)):
                self.assertEqual(shown, expected)

    def expect_faults(self, systems: list[System], title: str, *texts: str) -> None:
        self.expect(systems, title, lambda view: view.faults(title), list(texts))

    def expect_alerts(self, systems: list[System], *names: str) -> None:
        self.expect(systems, "missing alerts", lambda view: set(names) - view.names("Firing alerts"), set())

    def problems_of(self, view: View, board: str, panel: grafana.Json) -> Iterator[str]:
        title, defaults, since = panel["title"], panel["fieldConfig"]["defaults"], self.started + FIRST_RATES_S
        lines = view.draw(board, title, since)
        if not lines and defaults["noValue"] not in {NONE_REPORTED, *view.system.off}:
            yield f"is empty, and says {defaults['noValue']!r}"
        for name, values in lines.items():
            if labels.PORT_NAME in name or board == "proxy" and view.proxy_job in name.split():
                yield f"shows a label of the ServiceMonitor: {name}"
            if "mappings" in defaults:
                tiles = (grafana.mappings(title)[f"{code:.0f}"] for code in set(values))
                yield from (f"shows {name} as {tile['text']}" for tile in tiles if tile["color"] not in ("green", "blue"))
            if title in FAULT_PANELS and max(values) > 0 or title in HEALTH_PANELS and min(values) == 0:
                yield f"shows {name} at {values}"
            is_latency = any("histogram_quantile" in target["expr"] for target in panel["targets"])
            if not is_latency and any(max(values) > limit for limit in limits_of(panel)):
                yield f"shows {name} above its limit, at {max(values)}"

    def test_1_healthy(self) -> None:
        self.assertLessEqual(FAULT_PANELS | HEALTH_PANELS, {title for board in grafana.BOARDS for title in grafana.panels(board)})
        time.sleep(self.started + HEALTHY_S - time.time())
        for view in self.views:
            with self.subTest(str(view)):
                problems = [f"{board}: {title} {problem}" for board in grafana.BOARDS for title, panel in grafana.panels(board).items()
                            for problem in self.problems_of(view, board, panel)]
                self.assertFalse(problems, "\n".join(problems))
                self.assertEqual([tile["text"] for _, tile in view.tiles("Cluster health") + view.tiles("Proxy health")], ["Healthy"] * 2)
                self.assertCountEqual([tile["text"] for _, tile in view.tiles("Members")],
                                      ["Leader"] + ["Follower"] * (len(view.system.members) - 1))
                self.assertEqual(view.system.errors, [])
        for prometheus in {view.prometheus for view in self.views}:
            with self.subTest("alerts", interval=prometheus.config["global"]["scrape_interval"]):
                self.assertEqual(prometheus.ask(f'count_over_time(ALERTS{{alertname!~"{LATENCY_ALERTS}"}}[1h])'
                                                ' or count_over_time(ALERTS{alertstate="firing"}[1h])'), [])
                self.assertEqual({rule["health"] for group in prometheus.api("rules")["groups"] for rule in group["rules"]}, {"ok"})
                views = [view for view in self.views if view.prometheus is prometheus]
                self.assertEqual(grafana.select_all(prometheus, grafana.BOARDS["overview"]),
                                 {name: "|".join(sorted(getattr(view, name) for view in views)) for name in ("job", "proxy_job")})
                # The load must be enough for the time between scrapes to look like lag.
                for metric in ("etcd_server_proposals_committed_total", "gatehouse_proxy_cache_revision"):
                    self.assertTrue(prometheus.ask(f"max by (job) ({metric}) - min by (job) ({metric}) > 10"), metric)

    def test_2_faults_that_leave_a_quorum(self) -> None:
        for system, relay in zip(self.clusters, self.relays, strict=True):
            system.members[2].kill()
            system.stalled_member = system.members[1]
            system.services["db"].close()
            relay.cut()
        etcd_rest.post(self.defaults.members[0], "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": "1"})
        self.features.proxies[0].kill()

        self.expect_faults(self.clusters, "Members", "Down")
        self.expect_faults(self.clusters, "Cluster health", "Degraded")
        self.expect_faults(self.clusters, "Services with problems", "Down")
        self.expect(self.clusters, "services", lambda view: view.names("Services with problems"), {"db"})
        self.expect_faults(self.clusters, "Proxies with problems", "Member excluded", "No healthy member")
        self.expect(self.clusters, "latency at proxies", lambda view: view.exceeds_limit("Request latency at proxies"))
        self.expect([each for each in self.clusters if NO_HISTOGRAM not in each.off], "latency at members",
                    lambda view: view.exceeds_limit("Request latency at members"))
        self.expect_faults([self.defaults], "Cluster health", "NOSPACE alarm")
        self.expect_faults([self.defaults], "Proxies with problems", "Members report NOSPACE")
        self.expect([self.defaults], "errors at members", lambda view: view.exceeds_limit("Request errors at members"))
        self.expect_faults([self.features], "Proxies with problems", "Down")
        self.expect(self.clusters, "mirror lag", lambda view: view.highest("proxy", "Mirror lag") > 0)
        self.expect_alerts(self.clusters, "GatehouseServiceDown", "GatehouseProxyNoMember")
        self.expect(self.clusters, "the service in the alert", lambda view: view.descriptions("GatehouseServiceDown"),
                    ["Every instance of db is failing, lost or drained."])
        self.expect(self.clusters, "the member in the alert", lambda view: [
            view.system.members[2].endpoint in each for each in view.descriptions("GatehouseProxyMemberLeftOut")], [True])
        self.expect(self.clusters, "alerts about the quorum", lambda view: view.descriptions("etcdInsufficientMembers"), [])

    def test_3_lost_quorum(self) -> None:
        for system in self.clusters:
            system.stalled_member = None
            system.members[1].kill()
        self.expect_faults(self.clusters, "Cluster health", "No leader")
        self.expect_faults(self.clusters, "Members", "Down", "Down", "No leader")
        self.expect(self.clusters, "errors at proxies", lambda view: view.exceeds_limit("Request errors at proxies"))
        self.expect_alerts(self.clusters, "etcdInsufficientMembers", "etcdNoLeader", "GatehouseServiceUnhealthy")
        self.expect_alerts([self.defaults], "GatehouseNoSpaceAlarm", "etcdHighNumberOfFailedGRPCRequests")
        self.expect_alerts([self.features], "GatehouseProxyDown")
        self.expect_faults([self.features], "Cluster health")
        self.expect_faults([self.defaults, self.features, *self.clusters], "Set-up problems")


if __name__ == "__main__":
    support.main()
