#!/usr/bin/env tests/python
"""HTTP Basic on a member and through proxies."""

import concurrent.futures
import os
import re
import time

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, basic
from tests.e2e.rest_support import RestCase
from tests.lib import cluster, websocket
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, request

KEY = "/v3/key?key=/k"
READS = (("GET", KEY), ("POST", "/v3/kv/range?key=/k"), ("POST", "/v3/lease/leases"), ("GET", "/ui/members"),
         ("GET", "/v3/watch?key=/k&start_revision=1"), ("POST", "/v3/lease/keepalive?ID=1"))


def logins(member):
    text = request(member, "GET", "/metrics").data.decode()
    return int(re.search(r'^grpc_server_started_total\{grpc_method="Authenticate".*\} (\d+)', text, re.MULTILINE)[1])


def watch_by_websocket(server, headers):
    with websocket.WebSocket(int(server.endpoint.split(":")[1]), "/v3/watch", [": ".join(each) for each in headers.items()]) as socket:
        socket.send(f'{{"create_request":{{"key":"{b64("/k")}"}}}}')
        return socket.receive_text()


class Basic(RestCase):
    def expect_all(self, status, servers, headers, reads=READS):
        for server in servers:
            for method, path in reads:
                expected = 404 if status == 200 and "keepalive" in path else status  # the lease does not exist
                self.assertNotIn(b"canceled", self.expect(expected, server, method, path, None, headers).data)

    def test_password_changes_apply_at_once(self):
        key = self.scratch() / "key"
        key.write_text("k" * 32)
        for tokens in ("simple", f"jwt,sign-method=HS256,priv-key={key}"):
            admin = self.users(f"--auth-token={tokens}")
            admin.put("/k", "v")
            servers = self.servers(admin)
            password = PASSWORD
            for number, read in enumerate(READS):
                # Each kind of request is in turn the first to use the outdated token.
                self.expect_all(200, servers, basic("app", password), [read] * 4)
                old, password = password, f"pä:ss {number}"
                admin.as_root("auth/user/changepw", name="app", password=password)
                self.expect_all(401, servers, basic("app", old), [read] * 4)
            self.expect_all(200, servers, basic("app", password))
            admin.as_root("auth/role/add", name="unrelated")
            self.expect_all(200, servers, basic("app", password))
            admin.as_root("auth/user/delete", name="app")
            self.expect_all(401, servers, basic("app", password))

    def test_requests_share_one_login_per_event_loop(self):
        admin = self.users("--bcrypt-cost=8")
        admin.put("/k", "v")
        loops = len(os.sched_getaffinity(0))
        for server in self.servers(admin):
            for user, path, status in (("app", KEY, 200), ("guest", KEY, 403), ("root", "/debug/watchers", 200)):
                before = logins(admin.member)
                with concurrent.futures.ThreadPoolExecutor(16) as pool:
                    for call in [pool.submit(self.expect, status, server, "GET", path, None, basic(user)) for _ in range(16 + 4 * loops)]:
                        call.result()
                self.assertIn(logins(admin.member) - before, range(1, loops + 1), path)

    def test_restart_and_switching_authentication(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            admin = self.users(kind=kind, enabled=False)
            admin.put("/k", "v")
            proxy = self.proxy(admin.etcd.endpoints)
            servers = [proxy, admin.member] if kind == cluster.OURS else [proxy]
            self.expect_all(200, servers, basic("nobody"))
            admin.switch(True)
            self.expect(401, proxy, "GET", KEY, None, basic("nobody"))
            self.expect_all(200, servers, basic("app"))
            admin.restart()
            wait_for(lambda proxy=proxy: request(proxy, "GET", KEY).status != 503, "the proxy to reconnect")
            self.expect_all(200, servers, basic("app"), READS[::-1])
            admin.switch(False)
            self.expect_all(200, servers, basic("app"))

    def test_a_reconnecting_proxy_does_not_reject_a_valid_password(self):
        admin = self.users()
        proxy = self.proxy(admin.etcd.endpoints)
        for _ in range(5):
            self.expect_all(200, [proxy], basic("app"), [("GET", "/ui/members")] * 4)
            admin.restart()
            self.assertIn(request(proxy, "GET", "/ui/members", None, basic("app")).status, (200, 503))
            wait_for(lambda: request(proxy, "GET", "/readyz").status == 200, "the proxy to reconnect")

    def test_serializable_reads_follow_a_password_change_within_a_second(self):
        admin, reads = self.users(), [("GET", "/cluster/services")] * 4
        servers = self.servers(admin)
        self.expect_all(200, servers, basic("app"), reads)
        admin.as_root("auth/user/changepw", name="app", password="new")
        time.sleep(1.1)  # the documented lifetime of a mirror's cached permission
        self.expect_all(401, servers, basic("app"), reads)

    def test_local_services(self):
        proxy = self.proxy(self.users().etcd.endpoints, "--user=root:secret")
        for status, headers in ((401, basic("app", "wrong")), (403, basic("guest")), (200, basic("app"))):
            self.expect(status, proxy, "POST", "/local/services", {"name": "web", "port": 1, "check": "none"}, headers)

    def test_a_stopped_member(self):
        admin = self.users(enabled=False)
        admin.put("/k", "v")
        _, plain, mirrored = self.servers(admin)
        admin.member.pause()
        self.addCleanup(admin.member.resume)
        self.assertIn(request(plain, "GET", KEY, None, {**basic("app"), "Grpc-Timeout": "200m"}).status, (503, 504))
        for path in (f"{KEY}&serializable", "/services"):
            self.expect(200, mirrored, "GET", path, None, basic("app"))

    def test_permissions_and_challenges(self):
        for server in self.servers(self.users()):
            for headers in ({}, basic("app", "wrong"), {"Authorization": "Basic %%"}, {"Authorization": "Basic /zr/"}):
                self.assertRegex(self.expect(401, server, "PUT", KEY, b"x", headers).headers["WWW-Authenticate"], "^Basic realm=")
            self.expect(403, server, "PUT", f"{KEY}&ttl=100", b"x", basic("guest"))
            self.assertNotIn("leases", self.post(server, "/v3/lease/leases", None, basic("root")))
            self.expect(403, server, "POST", "/v3/auth/user/list", None, basic("app"))
            self.assertIn("app", self.post(server, "/v3/auth/user/list", None, basic("root"))["users"])
            lease = self.post(server, "/v3/lease/grant?TTL=100", None, basic("app"))["ID"]
            self.assertIn("key", self.post(server, "/v3/lock/lock", {"name": b64("/lock"), "lease": lease}, basic("former")))
            self.post(server, f"/v3/lease/revoke?ID={lease}", None, basic("app"))
            self.assertIn('"created":true}', watch_by_websocket(server, basic("app")))
            self.assertIn(b'"blob"', self.expect(200, server, "POST", "/v3/maintenance/snapshot", None, basic("root")).data)

    def test_a_remembered_password_is_useless_to_other_sites(self):
        other, put = {"Origin": "http://other.test"}, {"key": b64("/k")}
        for server in self.servers(self.users("--cors=*"), "--cors=*"):
            for status, headers in ((200, {"Origin": f"http://{server.endpoint}"}), (200, {**other, "Sec-Fetch-Site": "same-origin"}),
                                    (200, {**other, "Content-Type": "application/json"}), (403, other), (403, {"Origin": "null"}),
                                    (403, {**other, "Content-Type": "text/plain; application/json"}), (403, {"Sec-Fetch-Site": "same-site"})):
                response = self.expect(status, server, "POST", "/v3/kv/put", put, {**basic("app"), **headers})
                self.assertNotIn("Access-Control-Allow-Credentials", response.headers)
            self.assertIn("cross-origin", watch_by_websocket(server, {**basic("app"), **other}))


if __name__ == "__main__":
    support.main()
