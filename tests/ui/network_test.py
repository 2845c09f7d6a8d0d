#!/usr/bin/env tests/python
"""The page of a proxy on another host, directly and behind nginx, while links between the hosts drop all packets."""

import sys

from tests.lib import cluster, network
from tests.lib.cluster import wait_for
from tests.ui.ui_case import PROGRAMS, UiCase, main

PROXY = 4


class Network(UiCase):
    def start(self, program):
        self.net, home = self.enterContext(network.Network(3, proxies=1)), self.scratch()
        self.nodes = [network.Member(program, self.net, i, home, ["--unsafe-no-fsync"]) for i in self.net.members]
        self.proxy = network.Proxy(PROGRAMS["proxy"], self.net, PROXY, home, [f"--data-dir={home}/proxy"])
        for node in (*self.nodes, self.proxy):
            node.spawn()
            self.addCleanup(node.kill)
        wait_for(lambda: all(node.healthy() for node in (*self.nodes, self.proxy)), "the cluster")

    def cut(self, side, other_side):
        for i in side:
            for j in other_side:
                self.net.drop(i, j)
                self.net.drop(j, i)

    def check_partitions(self, program):
        self.start(program)
        self.assertTrue(self.proxy.get("/v3/kv/put?key=/skydns/local/cluster/web/a&value=%7B%22host%22:%2210.0.0.1%22%7D", b"{}", 10))
        page = self.open(self.proxy.endpoint)
        page.wait_for_text("#verdict.good", "3 of 3 members healthy, 1 service healthy")
        self.assertEqual(page.page.locator("#members a").count(), 3 if program == PROGRAMS["member"] else 0)

        follower = next(node for node in self.nodes if not node.leads())
        self.cut([follower.number], self.net.others(follower.number))
        page.wait_for_part("#verdict.warn", "2 of 3 members healthy")
        page.wait_for_part("#events", "has stopped responding")
        self.net.heal()
        page.wait_for_text("#verdict.good", "3 of 3 members healthy, 1 service healthy", 60_000)
        page.wait_for_part("#events", "responds again")

        self.cut([PROXY], self.net.members)
        page.wait_for_part("#verdict.bad", "the cluster's services unknown for")
        page.go("services")
        page.wait_for_part(".unconfirmed #services-age", " s ago")
        self.net.heal()
        page.wait_for_text("#pulse", "live", 60_000)

    def test_partitions_of_gatehouse(self):
        self.check_partitions(PROGRAMS["member"])

    def test_partitions_of_etcd(self):
        self.check_partitions(ETCD)

    def test_every_view_from_another_address_and_below_a_path(self):
        self.start(PROGRAMS["member"])
        port = self.nginx_for(f"http://{self.proxy.endpoint}")
        for address, base in ((self.proxy.endpoint, ""), (port, "/etcd")):
            page = self.open(address, f"{base}/ui")
            page.wait_for_part("#verdict.good", "3 of 3 members healthy")
            page.go("keys")
            page.page.click("#new-key")
            page.page.fill("#edit-key", f"key{base}")
            page.page.click("#save")
            page.wait_for_part("#written", "Saved")
            for view, filled in (("services", "#filter"), ("usage", "#top tr"), ("proxy", "#upstreams tr")):
                page.go(view)
                page.page.reload()
                page.page.locator(filled).first.wait_for()
            page.go("usage")
            page.wait_for_part("#top", f"10.77.{PROXY}.254")
            self.assertEqual(page.errors, [])
            self.assertEqual([url for url in page.requests if not url.startswith((f"{page.origin}{base}/", "data:"))], [])


if __name__ == "__main__":
    try:
        ETCD = cluster.oracle_go_bin() / "etcd"
        network.enter()
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
    main()
