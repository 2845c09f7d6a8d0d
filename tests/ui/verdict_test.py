#!/usr/bin/env tests/python
"""The verdict that opens the page, and what the page says that a proxy saves."""

import itertools
import json

from tests.e2e.support import RestWatch
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.ui import browser
from tests.ui.ui_case import PROGRAMS, UiCase, enable_auth, main, port_of, post, put


class Verdict(UiCase):
    def expect(self, page: browser.Page, text: str, level: str) -> None:
        page.wait("([text, level]) => { const node = document.querySelector('#verdict');"
                  " return node.textContent === text && node.className === level; }", [text, level])
        if level in ("good", ""):
            page.wait("![...document.querySelectorAll('.bad, .warn')].some(node => node.textContent && node.checkVisibility())")
        else:
            self.assertTrue(page.texts(f"#banners .{level}"), "a banner gives the cause")

    def check_from_healthy_to_down(self, members: cluster.EtcdCluster, name: str) -> None:
        proxy = self.proxy_for(members)
        page = self.open(proxy.port, "/")
        self.expect(page, "3 of 3 members healthy", "good")
        self.assertLess(page.page.locator("#verdict").bounding_box()["y"], page.page.locator("#savings").bounding_box()["y"])

        def report(instance: str, state: str) -> None:
            put(proxy.port, f"/skydns-status/local/cluster/{instance}", json.dumps({"address": "10.0.0.1", "state": state}))

        put(proxy.port, "/skydns/local/cluster/web/a", json.dumps({"host": "10.0.0.2"}))
        report("old/a", "drained")
        self.expect(page, "3 of 3 members healthy, 1 service healthy", "good")
        self.keep_screenshot(page, f"{name}-healthy")
        report("web/b", "failing")
        self.expect(page, "3 of 3 members healthy, 1 service degraded", "warn")
        report("web/b", "drained")
        report("db/a", "failing")
        self.expect(page, "3 of 3 members healthy, 1 service down", "bad")
        self.assertIn("db.cluster.local", page.text("#banners"))
        members[2].kill()
        self.expect(page, "2 of 3 members healthy, 1 service down", "bad")
        page.wait_for_part("#banners", f"{members[2].endpoint}: dial {members[2].endpoint}: connection refused")
        self.keep_screenshot(page, f"{name}-sick")
        members[1].kill()
        page.wait_for_part("#verdict.bad", "No quorum, 0 of 3 members healthy")
        members[0].kill()
        page.wait_for_part("#verdict.bad", "0 of 3 members usable by this proxy")

    def test_in_front_of_gatehouse(self) -> None:
        self.check_from_healthy_to_down(self.members(3), "gatehouse")

    def test_in_front_of_etcd(self) -> None:
        self.check_from_healthy_to_down(self.enterContext(cluster.EtcdCluster(3, kind=cluster.ETCD_37)), "etcd")

    def test_members_that_the_proxy_does_not_know_are_neither_healthy_nor_sick(self) -> None:
        etcd = self.enterContext(cluster.EtcdCluster(3, kind=cluster.ETCD_37))
        page = self.open(self.enterContext(cluster.Proxy(etcd.endpoints[:1], PROGRAMS["proxy"])).port)
        verdict = "1 of 3 members healthy, 2 not checked (this proxy's --endpoints list only 1; add the others for failover)"
        self.expect(page, verdict, "")
        etcd[2].kill()
        self.expect(page, f"{verdict}, 1 warning", "warn")

    def test_a_mirror_that_the_user_may_not_read(self) -> None:
        members = self.members()
        enable_auth(port_of(members[0]), {"/app/": "READ"})
        page = self.open(self.proxy_for(members, "--user=app:pw", "--mirror=/app/,/secret").port)
        page.wait_for_part("#banners", "may not read it")
        self.expect(page, "1 of 1 member usable by this proxy, 1 warning", "warn")
        self.assertEqual(page.texts("#banners span"), ["/secret: the proxy's --user may not read it"])

    def test_before_signing_in(self) -> None:
        members = self.members()
        enable_auth(port_of(members[0]), {})
        page = self.open(self.proxy_for(members, "--user=app:pw").port)
        self.expect(page, "1 of 1 member usable by this proxy", "")
        page.sign_in("app", "pw")
        self.expect(page, "1 of 1 member healthy", "good")
        page = self.open(self.proxy_for(members, "--user=app:wrong").port)
        self.expect(page, "1 of 1 member usable by this proxy, 1 problem", "bad")
        self.assertRegex(page.text("#banners"), "--user: etcdserver: authentication failed")

    def test_dns_that_authentication_blocks(self) -> None:
        members = self.members()
        enable_auth(port_of(members[0]), {})
        proxy = self.proxy_for(members, "--user=root:pw", f"--dns-addr=127.0.0.1:{cluster.free_port()}", "--dns-zones=cluster.local")
        page = self.open(proxy.port)
        self.expect(page, "1 of 1 member usable by this proxy, 1 problem", "bad")
        self.assertIn("authentication requires --dns-public", page.text("#banners"))

    def test_a_disk_is_slow_at_the_thresholds_of_the_alert(self) -> None:
        page = self.open(port_of(self.members()[0]))
        self.assertFalse(page.page.is_visible("#savings"))
        counts = itertools.count(step=100)

        def metrics(lower: float, upper: float) -> str:
            count, name = next(counts), "etcd_disk_wal_fsync_duration_seconds"
            return (f'process_start_time_seconds {upper}\n{name}_bucket{{le="{lower}"}} 0\n{name}_bucket{{le="{upper}"}} {count}\n'
                    f"{name}_count {count}\n")

        for bucket, text, level in (((1.024, 2.048), ", 1 problem", "bad"), ((0.512, 1), ", 1 warning", "warn"), ((0.128, 0.256), "", "good")):
            page.page.route("**/metrics", lambda route, _, bucket=bucket: route.fulfill(body=metrics(*bucket)))
            self.expect(page, f"1 of 1 member healthy{text}", level)
        page.wait_for_part("#latencies", "255 ms")
        self.expect(page, "1 of 1 member healthy", "good")

    def test_what_the_proxy_saves(self) -> None:
        proxy = self.proxy_for(self.members(), "--mirror=/app/", "--mirror-by-use=false")
        put(proxy.port, "/app/a", "1")
        wait_for(lambda: b'cache_serving{prefix="/app/"} 1' in cluster.http_get(proxy.port, "/proxy/metrics")[1], "the mirror")
        for key in (*["/app/a"] * 9, "/other"):
            self.addCleanup(RestWatch(proxy.port, key).close)
        for _ in range(200):
            post(proxy.port, "/v3/kv/range", {"key": b64("/app/a"), "serializable": True})
        page = self.open(proxy.port)
        page.wait_for_text("#saved-watches-note", "10 watchers on 2 upstream watches")
        self.assertEqual(page.text("#saved-watches"), "5.0")
        share, _, from_memory, _, reads, *_ = page.texts("#savings dd")[0].split()
        self.assertEqual(from_memory, "200")
        self.assertAlmostEqual(float(share), 100 * 200 / int(reads), delta=0.1)  # the page reads too


if __name__ == "__main__":
    main()
