#!/usr/bin/env tests/python
"""What the page says when the cluster is in trouble."""

import os
import re
import shutil
import socket
import time

from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.ui import browser
from tests.ui.ui_case import UiCase, enable_auth, main, port_of, post, put


class Banners(UiCase):
    def expect_everywhere(self, page: browser.Page, text: str) -> None:
        for view in ("keys", "services", "usage", "cluster"):
            page.go(view)
            page.page.locator("#banners li", has_text=re.compile(text)).wait_for()
            self.assertNotEqual(page.text("#pulse"), "live")

    def test_lost_quorum(self) -> None:
        members = self.members(3)
        survivor, *others = members.members
        put(port_of(survivor), "k", "v")
        pages = [self.open(port, "/ui/keys") for port in (port_of(survivor), self.proxy_for(members).port)]
        for page in pages:
            page.wait_for_text("#pulse", "live")
        for member in others:
            member.kill()
        for page in pages:
            self.expect_everywhere(page, r"No quorum.* \d+ s ago")
            page.wait_for_part("#banners", "2 of 3 members m1")
            page.wait_for_text("#leader", "none")
            self.keep_screenshot(page, "quorum")
            page.go("keys")
            page.page.click("#key-list button")
            page.wait_for_part("#value-read", "without a quorum")
        for member in others:
            member.spawn()
        for page in pages:
            page.wait_for_text("#pulse", "live")
            self.assertEqual(page.texts("#banners li"), [])

    def test_a_refused_writer(self) -> None:
        members = self.members(1, "--quota-backend-bytes=8388608")
        proxy = self.proxy_for(members)
        write = {"key": b64("/jobs/<b>/1"), "value": b64(bytes(200_000))}
        wait_for(lambda: try_post(proxy, "/v3/kv/put", write)[0] == 429, "a refusal")
        page = self.open(proxy.port, "/ui/usage")
        page.wait_for_part("#banners", "directory /jobs/<b>/, client ")
        page.wait_for_part("#top-note", "this proxy refuses the writes of ")

    def test_lost_quorum_when_nobody_can_sign_in(self) -> None:
        survivor, other = self.members(2).members
        enable_auth(port_of(survivor), {})
        other.kill()
        self.expect_everywhere(self.open(port_of(survivor)), "No quorum")

    def test_a_server_that_hangs_or_is_gone(self) -> None:
        members = self.members()
        member = members.members[0]
        pages = [self.open(port, "/ui/services") for port in (port_of(member), self.proxy_for(members).port)]
        for page in pages:
            page.wait_for_text("#pulse", "live")
            page.wait_for_text("#service-count", "0")
        member.pause()
        for page in pages:
            self.expect_everywhere(page, r"state is unknown.*figures shown are \d+ s old")
        member.kill()
        pages[0].go("services")
        pages[0].wait_for_part(".stale #services-note", "Last updated")
        member.start()
        for page in pages:
            page.wait_for_text("#pulse", "live")

    def test_an_alarm_for_a_restricted_user(self) -> None:
        port = port_of(self.members().members[0])
        alarm = {"alarm": "NOSPACE", "memberID": post(port, "/v3/maintenance/status", {})["header"]["member_id"]}
        enable_auth(port, {})
        page = self.open(port, "/ui/keys")
        page.sign_in("app", "pw")
        post(port, "/v3/maintenance/alarm", alarm | {"action": "ACTIVATE"}, user="root:pw")
        self.expect_everywhere(page, "Alarm NOSPACE on m0")
        post(port, "/v3/maintenance/alarm", alarm | {"action": "DEACTIVATE"}, user="root:pw")
        page.wait_for_text("#pulse", "live")

    def test_a_damaged_member(self) -> None:
        intact, damaged, _ = self.members(3).members
        database = damaged.data_dir / "member/snap/db"
        # Reads use the file once a write follows a finished commit.
        for value in (b"precious" * 20, b"first mark", b"second mark", b"third mark"):
            put(port_of(intact), value[:1], value)
            wait_for(lambda value=value: value in database.read_bytes(), "a commit")
        with open(database, "r+b") as file:
            for found in re.finditer(b"precious", file.read()):
                os.pwrite(file.fileno(), b"X", found.start())
        post(port_of(damaged), "/v3/kv/range", {"key": b64("p")})
        for member in (intact, damaged):
            page = self.open(port_of(member))
            self.expect_everywhere(page, "reports an error.*database damaged")
            page.wait_for_part("#members", "failing")
            self.keep_screenshot(page, "damaged")

    def test_an_etcd_member_is_no_problem_until_it_stops(self) -> None:
        ours, _, etcd = self.members(3).members
        etcd.stop()
        etcd.argv[0] = str(cluster.oracle_go_bin() / "etcd")
        etcd.start()
        page = self.open(port_of(ours))
        page.page.locator("#members tr", has_text=re.compile("^m2.*now")).wait_for()
        page.wait_for_text("#pulse", "live")
        enable_auth(port_of(ours), {})
        page.sign_in("root", "pw")
        page.page.locator("#members tr", has_text=re.compile("^m2.*status refused")).wait_for()
        page.wait_for_text("#pulse", "live")
        signed_out = self.open(port_of(ours))
        etcd.kill()
        signed_out.wait_for_part("#banners", "Members are unreachable")
        page.wait_for_part("#banners", "1 of 3 members m2")

    def test_a_lost_host(self) -> None:
        members = self.members(1)
        port = port_of(members.members[0])
        survivor, victim = (self.proxy_for(members, "--services-ttl=5s") for _ in range(2))
        checks = [{"name": "front"}, {"name": "admin", "port": cluster.free_port(), "fall": 1}]
        for proxy, entry in ((survivor, {"name": "web", "instance": "a", "meta": {"version": "<b>2"}}), (victim, {"name": "db"}),
                             (survivor, {"name": "web", "instance": "b", "checks": checks}), (victim, {"name": "web", "instance": "c"}),
                             (survivor, {"name": "web.eu"})):
            self.assertTrue(post(proxy.port, "/local/services", {**entry, "port": port}))
        page, host = self.open(port, "/ui/services?service=web"), socket.gethostname()
        page.wait_for_text("#healthy-count", "2")
        page.wait_for_part("#instances", "admin: failing")
        wait_for(lambda: page.texts("#instances td:nth-child(4)") == [host] * 3, "the records of both proxies")
        self.assertEqual(page.text("#host-count"), "2")
        victim.kill()
        page.wait_for_part("#instances", "noticed at")
        page.wait_for_part("#banners", f"{host}, with instances of db.cluster.local, web.cluster.local")
        self.assertEqual([page.texts(f"#instances td:nth-child({column})") for column in (2, 4, 6, 7)], [
            ["lost", "failing", "healthy"], [host] * 3, ["–", "–", "version=<b>2"],
            ["tcp: unknown", "front: passing\nadmin: failing", "tcp: passing"]])
        self.keep_screenshot(page, "lost-instances")
        page.page.click("#by-service")
        self.assertEqual((page.texts("#groups .pill"), page.text("#pulse")), (["lost", "degraded", "healthy"], "needs attention"))
        victim.start()
        page.wait_for_text("#banners", "Services with failing instances web.cluster.local. See Services for the cause.")

    def test_services_that_are_not_registered(self) -> None:
        members = self.members()
        port = port_of(members.members[0])
        proxy = self.proxy_for(members, "--services-ttl=5s")
        alarm = {"alarm": "NOSPACE", "memberID": post(port, "/v3/maintenance/status", {})["header"]["member_id"]}
        post(port, "/v3/maintenance/alarm", alarm | {"action": "ACTIVATE"})
        wait_for(lambda: post(proxy.port, "/local/services", {"name": "web", "port": port}), "the service to be added")
        page = self.open(proxy.port)
        self.expect_everywhere(page, "not registered.*1 of 1")
        post(port, "/v3/maintenance/alarm", alarm | {"action": "DEACTIVATE"})
        page.wait_for_text("#pulse", "live")
        enable_auth(port, {})  # the proxy has no --user
        post(proxy.port, "/local/services", {"name": "api", "port": port})
        page.go("proxy")
        page.page.locator("#service-list tr", has_text=re.compile("^web.*not registered.*check --user")).wait_for()
        page.wait_for_part("#banners", "not registered")
        page.page.route("**/debug/*", lambda route: route.fulfill(status=403))  # as for a browser on another host
        page.page.locator("#service-list tr", has_text=re.compile("^web.*not registered.*proxy's log")).wait_for()

    def test_fault_gauges_before_signing_in(self) -> None:
        members = self.members()
        proxy = self.proxy_for(members)
        enable_auth(port_of(members.members[0]), {})
        shared = {
            "Certificate expired": 'gatehouse_tls_expiry_timestamp_seconds{kind="certificate",file="a"} 1',
            "Certificate expiring": f'gatehouse_tls_expiry_timestamp_seconds{{kind="certificate",file="b"}} {time.time() + 2 * 86400}',
            "Certificate expiring within a day": f'gatehouse_tls_expiry_timestamp_seconds{{kind="certificate",file="d"}} {time.time() + 3600}',
            "CRL overdue": 'gatehouse_tls_expiry_timestamp_seconds{kind="crl",file="c"} 1',
            "TLS reload failed": 'gatehouse_tls_last_reload_successful{file="a"} 0',
            "Client memory high": "gatehouse_client_memory_bytes 51\ngatehouse_client_memory_max_bytes 100",
            "Descriptors low": "process_open_fds 91\nprocess_max_fds 100"}
        faults = {f"{title} on {who}": text for title, text in shared.items() for who in ("member 1", "this proxy")} | {
            "A member reports an error": "gatehouse_disk_stalled 1",
            "Standby on member 1": "gatehouse_autopilot_standby 1",
            "Near quota on member 1": "etcd_mvcc_db_total_size_in_bytes 81\netcd_server_quota_backend_bytes 100",
            "The backup target is shared": "gatehouse_backup_enabled 1\ngatehouse_backup_other_writers 1",
            "Declarations were rejected": "gatehouse_proxy_declarations_rejected 1",
            "Templates are out of date": 'gatehouse_proxy_template_current{file="a"} 0',
            "Mirrors are not serving": 'gatehouse_proxy_cache_serving{prefix=""} 0',
            "This proxy has excluded members": 'gatehouse_proxy_upstream_healthy{endpoint="a"} 0\ngatehouse_proxy_upstream_healthy{endpoint="b"} 1',
            "Services without a healthy instance": 'gatehouse_proxy_service_cluster_instances{service="a"} 0'}
        # A removed member, a failing service and a drained service.
        harmless = ["etcd_server_has_leader 1", 'etcd_server_id{server_id="1"} 1', 'etcd_network_known_peers{Local="1",Remote="2"} 0',
                    'gatehouse_proxy_service_healthy{service="a"} 0', 'gatehouse_proxy_service_healthy{service="b"} 1',
                    'gatehouse_proxy_service_drained{service="b"} 1']
        lines: list[str] = []
        page = self.open(proxy.port)
        page.page.route("**/metrics", lambda route: route.fulfill(body="\n".join(lines)))
        for scene in (faults, {"Disk space low on member 1": 'gatehouse_disk_free_bytes{directory="data"} 1'}):
            lines[:] = [*harmless, *dict.fromkeys(scene.values())]
            page.wait("titles => [...document.querySelectorAll('#banners strong')].map(each => each.textContent).sort().join() === titles",
                      ",".join(sorted(scene)))

    def test_a_blocked_autopilot_and_a_stale_backup(self) -> None:
        survivor, wiped = self.members(2, "--autopilot", f"--backup-to={self.scratch()}").members
        wiped.kill()
        shutil.rmtree(wiped.data_dir)
        wiped.spawn()

        def is_stale() -> bool:
            ages = re.findall(rb"\ngatehouse_backup_age_seconds (\S+)", cluster.http_get(survivor.health_port, "/metrics")[1])
            return float(ages[0]) > 60

        wait_for(is_stale, "the backup to be a minute old", 120)
        page = self.open(port_of(survivor), "/ui/keys", color_scheme="dark")
        self.expect_everywhere(page, "The backup is stale")
        self.expect_everywhere(page, "The autopilot is blocked.*majority")
        self.keep_screenshot(page, "blocked")


if __name__ == "__main__":
    main()
