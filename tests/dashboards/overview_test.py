#!/usr/bin/env tests/python
"""What the overview shows while a real cluster, scraped by a real Prometheus, goes through faults."""

import os
import pathlib
import shutil
import sys
import time
import unittest
from collections.abc import Iterable

from tests.dashboards import grafana, load, support
from tests.lib import certificates, cluster
from tests.lib.etcd_rest import b64

GREEN = "green"
KEY, VALUE = b64("key"), "a value that the test damages"


def port(member: cluster.Member) -> int:
    return int(member.endpoint.rpartition(":")[2])


def target(member: cluster.Member) -> str:
    return f"127.0.0.1:{member.health_port}"


class Overview(unittest.TestCase):
    members: list[cluster.Member]
    single: cluster.Member
    proxy: cluster.Proxy
    tls: certificates.Certificates
    prometheus: support.Prometheus

    @classmethod
    def setUpClass(cls) -> None:
        def start(size: int, name: str, *flags: str, tls: certificates.Certificates | None = None) -> list[cluster.Member]:
            return cls.enterClassContext(cluster.EtcdCluster(size, support.WORK / name, flags, tls,
                                                             support.PROGRAMS["member"])).members

        (support.WORK / "backup").mkdir()
        cls.members = start(3, "three", "--autopilot")
        cls.single, = start(1, "single", f"--backup-to={support.WORK}/backup")
        cls.tls = certificates.make(support.WORK / "tls")
        secure, = start(1, "secure", tls=cls.tls)
        secure.stop()
        secure.argv.append(f"--backup-to={cls.tls.ca}/not-a-directory")  # a first start needs a readable target
        secure.start()
        cls.proxy = cls.enterClassContext(cluster.Proxy([each.endpoint for each in cls.members], support.PROGRAMS["proxy"]))
        targets = [target(member) for member in cls.members]
        nobody = [f"127.0.0.1:{cluster.free_port()}"]
        jobs = {"etcd-filtered": targets, "etcd": targets, "etcd-partial": targets[:2], "etcd-never-up": nobody, "node": nobody,
                "single": [target(cls.single)], "etcd-secure": [target(secure)]}
        cls.prometheus = support.Prometheus({**{job: ("/metrics", each) for job, each in jobs.items()},
                                             "gatehouse-proxy": ("/proxy/metrics", [cls.proxy.endpoint])})
        cls.prometheus.config["rule_files"] = []  # the overview must not depend on them
        cls.prometheus.config["scrape_configs"][0]["metric_relabel_configs"] = [
            {"source_labels": ["__name__"], "regex": "gatehouse_.*", "action": "drop"}]
        cls.enterClassContext(cls.prometheus)

    def shown(self, title: str, job: str, **when: float) -> dict[str, str]:
        tiles = grafana.tiles(self.prometheus, title, {"job": job, "proxy_job": "gatehouse-proxy"}, **when)
        return {name: GREEN if tile["color"] == GREEN else tile["text"] for name, tile in tiles.items()}

    def expect(self, title: str, expected: str | dict[str, str], job: str = "etcd") -> None:
        """Waits until the panel has exactly these tiles. A text also asserts that its tile is not green."""
        expected = {job: expected} if isinstance(expected, str) else expected
        deadline = time.monotonic() + 40
        while (shown := self.shown(title, job)) != expected and time.monotonic() < deadline:
            time.sleep(0.2)
        self.assertEqual(shown, expected, title)

    def expect_members(self, *states: str) -> None:
        self.expect("Members", dict(zip(map(target, self.members), states, strict=True)))

    def expect_no_green(self, job: str, titles: Iterable[str] = (), **when: float) -> None:
        for title in titles or grafana.TILES.keys() - {"Proxy health"}:
            self.assertNotIn(GREEN, self.shown(title, job, **when).values(), title)

    def ctl(self, *words: str) -> None:
        cluster.ctl(self.members[0], *words, program=pathlib.Path(support.PROGRAMS["member"]).with_name("gatehousectl"))

    def member_id(self, index: int) -> int:
        return int(load.post(port(self.members[index]), "/v3/maintenance/status", {})[1]["header"]["member_id"])

    def setUp(self) -> None:
        self.expect_members(GREEN, GREEN, GREEN)
        for title in ("Cluster health", "Autopilot", "Integrity"):
            self.expect(title, GREEN)
        self.expect("Proxy health", GREEN, "gatehouse-proxy")

    tearDown = setUp  # every tile must recover

    def test_crashes(self) -> None:
        self.members[2].kill()
        self.expect_members(GREEN, GREEN, "Down")
        self.expect("Cluster health", "Degraded")
        self.expect("Integrity", "Incomplete data")
        self.expect("Proxies with problems", {self.proxy.endpoint: "Member excluded"})
        self.members[1].kill()
        self.expect_members("No leader", "Down", "Down")
        self.expect("Cluster health", "No leader")
        self.members[0].kill()
        self.expect("Cluster health", "Down")
        self.expect("Proxies with problems", {self.proxy.endpoint: "No healthy member"})
        self.expect_no_green("etcd", grafana.TILES)
        self.proxy.kill()
        self.expect("Proxies with problems", {self.proxy.endpoint: "Down"})
        self.proxy.start()  # this process has never reached a member
        self.expect("Proxies with problems", {self.proxy.endpoint: "No healthy member"})
        for member in self.members:
            member.spawn()

    def test_waiting_to_join(self) -> None:
        self.ctl("autopilot", "pause")
        self.expect("Autopilot", "Paused")
        self.members[2].kill()
        shutil.rmtree(self.members[2].data_dir)
        self.members[2].spawn()
        self.expect_members(GREEN, GREEN, "Waiting to join")
        self.expect_no_green("etcd", ("Cluster health", "Autopilot", "Integrity"))
        self.ctl("autopilot", "resume")
        self.expect_members(GREEN, GREEN, GREEN)
        self.expect_series("Autopilot actions")

    def expect_series(self, title: str) -> None:
        panel, = (each for each in grafana.BOARDS["operations"]["panels"] if each["title"] == title)
        query = grafana.expand(panel["targets"][0]["expr"], {"job": "etcd", "instance": ".*"})
        cluster.wait_for(lambda: any(value > 0 for _, value in self.prometheus.ask(query)), title)

    def test_alarm(self) -> None:
        # The autopilot would clear a groundless NOSPACE even during a pause.
        for action, shown in (("ACTIVATE", "NOSPACE alarm"), ("DEACTIVATE", GREEN)):
            load.post(port(self.single), "/v3/maintenance/alarm", {"action": action, "alarm": "NOSPACE", "memberID": "1"})
            self.expect("Cluster health", shown, "single")
        self.ctl("autopilot", "pause")
        load.post(port(self.members[0]), "/v3/maintenance/alarm",
                  {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": str(self.member_id(1))})
        self.expect("Cluster health", "CORRUPT alarm")
        self.expect_members(GREEN, "Alarm raised", GREEN)
        self.expect_series("Alarms")
        self.ctl("alarm", "disarm")
        self.ctl("autopilot", "resume")

    def test_member_that_is_not_scraped(self) -> None:
        self.expect("Members", {target(self.members[0]): GREEN, target(self.members[1]): GREEN,
                                f"ID {self.member_id(2):x}": "Not scraped"}, "etcd-partial")
        self.expect("Cluster health", "Member not scraped", "etcd-partial")
        for title in ("Autopilot", "Integrity"):
            self.expect(title, "Incomplete data", "etcd-partial")

    def test_missing_data(self) -> None:
        self.expect("Cluster health", "Incomplete data", "etcd-filtered")
        self.expect("Cluster health", "Down", "etcd-never-up")
        self.expect("Backup", "Off")
        self.expect("Certificates", "None reported")
        for job in ("etcd-filtered", "etcd-never-up", "no-such-job"):
            self.expect_no_green(job)
        # Seen from the future, scraping has stopped: within Prometheus's lookback period, and beyond it.
        for later_s in (120, 600):
            self.expect_no_green("etcd", grafana.TILES, time=time.time() + later_s)
            self.assertEqual(self.shown("Cluster health", "etcd", time=time.time() + later_s), {"etcd": "Not scraped"})

    def test_selecting_all_includes_dead_clusters_but_no_other_jobs(self) -> None:
        expected = {"job": "etcd|etcd-filtered|etcd-never-up|etcd-partial|etcd-secure|single", "proxy_job": "gatehouse-proxy"}
        cluster.wait_for(lambda: grafana.select_all(self.prometheus, grafana.BOARDS["overview"]) == expected, "the jobs")
        self.expect("Cluster health", {"etcd": GREEN, "etcd-partial": "Member not scraped"}, "etcd|etcd-partial")

    def test_set_up_problems(self) -> None:
        members, proxy = [target(member) for member in self.members], [self.proxy.endpoint]
        self.expect("Set-up problems", {"": "None reported"})
        self.expect("Set-up problems", "Keep the etcd_, gatehouse_ and go_info metrics", "etcd-filtered")
        prometheus = self.enterContext(support.Prometheus({
            "gatehouse-member": ("/metrics", members), "store": ("/metrics", members),
            "etcd-two": ("/metrics", [*members, target(self.single)]), "gatehouse-proxy": ("/metrics", proxy),
            "sidecar": ("/proxy/metrics", proxy), "etcd-gatehouse-proxy": ("/proxy/metrics", proxy)}))
        expected = {"store": "Put etcd in the job name, or alerts miss it",
                    "etcd-two": "Use one job per cluster, with one target per member",
                    "gatehouse-proxy": "Set the metrics path to /proxy/metrics",
                    "sidecar": "Put gatehouse-proxy in the job name, or alerts miss it",
                    "etcd-gatehouse-proxy": "Remove etcd or gatehouse-member from the proxies' job name"}

        def shown() -> dict[str, str]:
            tiles = grafana.tiles(prometheus, "Set-up problems", grafana.select_all(prometheus, grafana.BOARDS["overview"]))
            return {job: tile["text"] for job, tile in tiles.items()}

        cluster.wait_for(lambda: len(prometheus.ask("up == 1")) == 13, "all targets")
        self.assertEqual(shown(), expected)

    def test_hung_proxy(self) -> None:
        self.proxy.pause()
        self.expect("Proxies with problems", {self.proxy.endpoint: "Down"})
        self.expect("Proxy health", "Failing", "gatehouse-proxy")
        self.proxy.resume()

    def test_backup_that_never_worked(self) -> None:
        cluster.wait_for(lambda: self.shown("Backup", "etcd-secure").get("etcd-secure") in ("No restorable point", "Stale"),
                         "the backup to be reported")

    def test_certificates(self) -> None:
        self.expect("Certificates", "Certificate expiring", "etcd-secure")
        self.tls.cert.write_text("not a certificate")
        self.expect("Certificates", "TLS reload failed", "etcd-secure")

    def test_damaged_database(self) -> None:
        load.post(port(self.single), "/v3/kv/put", {"key": KEY, "value": b64(VALUE)})
        self.expect("Backup", GREEN, "single")
        self.expect("Cluster health", GREEN, "single")
        with open(self.single.data_dir / "member/snap/db", "r+b") as file:
            def offset() -> int:
                return os.pread(file.fileno(), 1 << 20, 0).find(VALUE.encode())

            cluster.wait_for(lambda: offset() >= 0, "the commit")
            while offset() >= 0:
                os.pwrite(file.fileno(), b"X", offset())
        load.post(port(self.single), "/v3/kv/range", {"key": KEY})
        self.expect("Integrity", "Database damaged", "single")
        self.expect("Members", {target(self.single): "Database damaged"}, "single")
        self.expect_no_green("single", ("Cluster health",))


if __name__ == "__main__":
    sys.argv.append("--failfast")  # the tests share a cluster, which a failure leaves broken
    support.main()
