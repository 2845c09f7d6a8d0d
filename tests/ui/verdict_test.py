#!/usr/bin/env tests/python
"""The verdict that opens the page."""

import itertools
import json
import socket

from tests.lib import certificates, cluster, dns_message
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
        self.expect(page, "3 of 3 members healthy, 1 service drained", "warn")
        post(proxy.port, "/v3/kv/deleterange", {"key": b64("/skydns-status/local/cluster/old/a")})
        self.expect(page, "3 of 3 members healthy, 1 service healthy", "good")
        self.keep_screenshot(page, f"{name}-healthy")
        report("web/b", "failing")
        self.expect(page, "3 of 3 members healthy, 1 service degraded", "warn")
        filtered = self.open(proxy.port, "/ui/services?filter=degraded")
        filtered.wait_for_part("#groups", "web.cluster.local")
        filtered.close()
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

    def test_one_member_with_a_smaller_quota(self) -> None:
        members = self.members(3)
        put(port_of(members[0]), "k", "x" * 900_000)
        members[1].stop()
        members[1].argv.append("--quota-backend-bytes=900000")
        members[1].start()
        for port in (port_of(members[0]), self.proxy_for(members).port):
            page = self.open(port)
            page.wait_for_part("#banners .bad", "Over quota on member m1")
            for _ in range(5):
                page.page.wait_for_event("response", lambda response: response.url.endswith("/status"))
                self.assertRegex(page.text("#database"), " of 879 KiB$")
        post(port_of(members[1]), "/v3/kv/put", {"key": b64("more")})
        page.wait_for_part("#verdict.bad", "Writes are refused")
        page.wait_for_part("#events", "Alarm NOSPACE was raised on m1")

    def test_a_local_check_that_fails_during_an_outage(self) -> None:
        members = self.members()
        proxy = self.proxy_for(members, f"--dns-addr=127.0.0.1:{cluster.free_port()}", "--dns-zones=cluster.local")
        application = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for name, port in (("web", application.getsockname()[1]), ("db", proxy.port)):
            self.assertTrue(post(proxy.port, "/local/services", {"name": name, "port": port, "check": {"fall": 1}}))
        page = self.open(proxy.port)
        self.expect(page, "1 of 1 member healthy, 2 services healthy", "good")
        members[0].kill()
        application.close()
        page.wait_for_part("#verdict.bad", "1 service failing on this host, the cluster's services unknown for")
        self.assertNotIn("services healthy", page.text("#verdict"))

    def test_a_kept_service_is_not_down(self) -> None:
        members, dns_port = self.members(), cluster.free_port()
        reader = self.proxy_for(members, f"--dns-addr=127.0.0.1:{dns_port}", "--dns-zones=cluster.local")
        host = self.proxy_for(members, "--services-ttl=3s")
        self.assertTrue(post(host.port, "/local/services", {"name": "web", "port": reader.port, "keep-if-lost": "10m"}))

        def resolves() -> bool:
            return socket.inet_aton("127.0.0.1") in dns_message.ask(dns_port, dns_message.question("web.cluster.local"))

        markers = {"key": b64("/skydns-status/"), "range_end": b64("/skydns-status0")}
        wait_for(lambda: resolves() and "kvs" in post(reader.port, "/v3/kv/range", markers), "the record and its marker")
        host.kill()
        page = self.open(reader.port)
        page.wait_for_part("#verdict", "1 service kept by this proxy")
        self.assertTrue(resolves())
        page.go("services")
        page.wait_for_text("#groups .pill", "kept")

    def test_the_user_of_a_certificate_is_not_asked_to_sign_in(self) -> None:
        tls, key = certificates.make(self.scratch()), self.scratch() / "key"
        key.write_text("k" * 32)
        members = self.members(1, f"--auth-token=jwt,sign-method=HS256,priv-key={key}")
        put(port_of(members[0]), "/app/k")
        enable_auth(port_of(members[0]), {"/app/": "READ"})
        proxy = self.proxy_for(members, f"--cert-file={tls.cert}", f"--key-file={tls.key}", f"--trusted-ca-file={tls.ca}", "--user=root:pw",
                               f"--user-token-key={key}", "--user-token-method=HS256")
        held, origin = certificates.make(self.scratch(), subject="/CN=app", authority=tls), f"https://{proxy.endpoint}"
        page = self.open(origin, "/ui/usage", ignore_https_errors=True,
                         client_certificates=[{"origin": origin, "certPath": str(held.cert), "keyPath": str(held.key)}])
        page.wait_for_text("#who", "Signed in by certificate")
        page.wait_for_text("#top-note", "This requires the root role.")
        page.go("keys")
        page.wait_for_part("#key-status", "You may not list all of these keys")
        self.assertFalse(page.page.is_visible("#sign-in"))


if __name__ == "__main__":
    main()
