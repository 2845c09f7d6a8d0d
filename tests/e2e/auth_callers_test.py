#!/usr/bin/env tests/python
"""Who a request runs as, and what that user may see, on each kind of path.    auth_callers_test.py [--proxy PROGRAM] [TEST]"""

import json
import re

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, Code, RpcError, basic, etcd_grpc, fetch, grpc
from tests.lib import certificates, cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go

KEY = {"key": b64("/v2/k")}


class Certificates(AuthCase):
    def setUp(self):
        super().setUp()
        self.directory = self.scratch()
        self.nameless = certificates.make(self.directory / "server")
        self.named = {name: certificates.make(self.directory / name, subject=f"/CN={name}", authority=self.nameless)
                      for name in ("root", "app", "guest")}
        self.key, self.other_key = self.directory / "key", self.directory / "other-key"
        self.key.write_text("a" * 32)
        self.other_key.write_text("b" * 32)

    def signing(self, key=None, **more):
        return self.users(f"--auth-token=jwt,sign-method=HS256,priv-key={key or self.key}", **more)

    def front(self, admin, *flags):
        tls = self.nameless
        return self.proxy([admin.member.client_url], f"--cert-file={tls.cert}", f"--key-file={tls.key}", f"--trusted-ca-file={tls.ca}",
                          f"--user-token-key={self.key}", "--user-token-method=HS256", "--enable-v2", *flags)

    def read(self, proxy, user, host="localhost"):
        return fetch(proxy.endpoint, "/v3/kv/range", {"Host": host}, KEY, certificate=self.named[user])

    def test_a_header_takes_precedence_over_the_certificate(self):
        tls, root = self.nameless, self.named["root"]
        admin = self.users("--enable-v2", f"--auth-token=jwt,sign-method=HS256,priv-key={self.key}", tls=tls)
        proxy = self.front(admin, f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}")
        wait_for(lambda: self.read(proxy, "root")[0] == 200, "the proxy to sign valid tokens")
        guest = admin.login("guest")["authorization"]
        cases = [(root, {}, True), (tls, {}, False), (tls, basic("root"), True), (self.named["guest"], basic("app"), True),
                 (tls, admin.login("app"), True), (root, basic("nobody", "wrong"), False), (root, basic("root", "wrong"), False),
                 (root, basic("guest"), False), (root, {"Authorization": "Basic"}, False), (root, {"Authorization": "basic %%"}, False),
                 (root, {"Authorization": "Digest x"}, False), (root, {"Authorization": f"Bearer {guest}"}, False),
                 (root, {"Grpc-Metadata-Token": guest, **basic("root")}, False)]
        for server in (admin.member, proxy):
            for number, (certificate, headers, allowed) in enumerate(cases):
                with self.subTest(server=server.name, case=number):
                    answer = fetch(server.endpoint, f"/v2/keys/{server.name}{number}?value=v", headers, None, "PUT", certificate)
                    self.assertEqual(answer[0], 201 if allowed else 401, answer)
        for path, body in (("/v3/kv/range", KEY), ("/services", None), ("/ui/members", None)):
            for name in ("Authorization", "Grpc-Metadata-Token", "Grpc-Metadata-Authorization"):
                with self.subTest(path=path, header=name):
                    self.assertEqual(fetch(proxy.endpoint, path, {name: "bad"}, body, certificate=root)[0], 401)

    def test_certificate_users_in_front_of_gatehouse_and_etcd_34(self):
        self.check_certificate_users(cluster.OURS, cluster.ETCD_34)

    @needs_go
    def test_certificate_users_in_front_of_later_releases_of_etcd(self):
        self.check_certificate_users(cluster.ETCD_36, cluster.ETCD_37)

    def check_certificate_users(self, *kinds):
        for kind in kinds:
            with self.subTest(kind):
                admin = self.signing(kind=kind)
                admin.put("/v2/k", "value")
                proxy = self.front(admin)
                for change in range(2):
                    wait_for(lambda proxy=proxy: fetch(proxy.endpoint, "/v2/keys/k", certificate=self.named["app"])[0] == 200,
                             "the user of the certificate to read", 15)
                    self.assertEqual((self.read(proxy, "app")[0], self.read(proxy, "guest")[0]), (200, 403))
                    self.assertEqual(fetch(proxy.endpoint, "/v2/keys/k", certificate=self.named["guest"])[0], 401)
                    self.assertIn("raftTerm", fetch(proxy.endpoint, "/ui/members", certificate=self.named["root"])[1])
                    for role in range(20):
                        admin.as_root("auth/role/add", name=f"role-{change}-{role}")

    def test_a_watch_stream_is_reopened_when_its_issued_token_is_outdated(self):
        admin, app = self.signing(), self.named["app"]
        proxy = self.front(admin)
        client = self.client(proxy.endpoint)
        credentials = grpc.ssl_channel_credentials(app.ca.read_bytes(), app.key.read_bytes(), app.cert.read_bytes())
        client.channel = grpc.secure_channel(proxy.endpoint, credentials, [("grpc.enable_http_proxy", 0)])
        for change in range(2):
            wait_for(lambda: self.read(proxy, "app")[0] == 200, "the proxy to sign valid tokens")
            watch = client.watch()
            self.assertFalse(watch.create("/a").canceled)
            self.assertIn("permission denied", watch.create("forbidden").reason)
            admin.as_root("auth/role/add", name=f"role-{change}")
            self.assertIsNone(watch.create("/b"))
            self.assertEqual(watch.stream.error.code(), Code.UNAVAILABLE)

    def test_the_log_says_why_members_refuse_certificate_users(self):
        for admin in (self.signing(self.other_key), self.users(kind=cluster.ETCD_34)):
            self.assert_logs(self.front(admin), "the members refuse tokens signed with --user-token-key")

    def test_the_signing_key_stays_with_its_cluster(self):
        # The second cluster would accept the first one's tokens, so a token that reached it would show.
        first, second, third = self.signing(), self.signing(), self.signing(self.other_key)
        routes = [{"name": "same", "hosts": ["same"]}, {"name": "second", "hosts": ["second"], "endpoints": second.etcd.endpoints}]
        config = self.directory / "proxy.yaml"
        config.write_text(json.dumps({"routes": routes}))
        proxy = self.front(first, f"--config-file={config}")
        wait_for(lambda: self.read(proxy, "app", "same")[0] == 200, "a route to the same cluster to inherit the key")
        self.assertIn("user name is empty", self.read(proxy, "app", "second")[1])
        self.assert_logs(proxy, "does not inherit --user-token-key")

        routes[0]["endpoints"] = second.etcd.endpoints
        routes.append({"name": "third", "hosts": ["third"], "endpoints": third.etcd.endpoints, "user-token-key": str(self.other_key)})
        config.write_text(json.dumps({"routes": routes}))
        self.assert_logs(proxy, "differs for the new endpoints")
        proxy.stop()
        proxy.start()
        wait_for(lambda: self.read(proxy, "app", "third")[0] == 200, "a route to use its own key")
        self.assertIn("user name is empty", self.read(proxy, "app", "same")[1])


class DebugPages(AuthCase):
    def test_forwarded_requests_are_refused(self):
        admin = self.users(enabled=False)
        for server in (admin.member, self.proxy(admin.etcd.endpoints)):
            self.assertEqual(fetch(server.endpoint, "/debug/watchers")[0], 200)
            for name in ("X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP", "Forwarded", "Via", "Origin"):
                for path in ("/debug/", "/debug/watchers", "/debug/connections"):
                    self.assertEqual(fetch(server.endpoint, path, {name: "192.0.2.1"})[0], 403, (server.name, name, path))

    def test_key_names_need_permission_to_read_all_keys(self):
        admin = self.users()
        proxy = self.proxy(admin.etcd.endpoints, "--mirror=*", "--user=root:secret")
        self.wait_for_mirror(proxy, '"guarded"')
        for server in (admin.member, proxy):
            self.assertFalse(self.client(server.endpoint, admin.login("app")).watch().create("/private/a", "/private/b").canceled)
            for headers, shown in (({}, False), (admin.login("guest"), False), (basic("root", "wrong"), False),
                                   (admin.login("root"), True), (basic("root"), True)):
                status, page = fetch(server.endpoint, "/debug/watchers", headers)
                self.assertEqual((status, "watch_id" in page, "/private" in page), (200, True, shown), (server.name, headers))

    def test_an_open_route_does_not_reveal_the_keys_of_another(self):
        unlocked, locked = self.users(enabled=False), self.users()
        config, endpoint = self.scratch() / "proxy.yaml", f"127.0.0.1:{cluster.free_port()}"
        config.write_text(json.dumps({"routes": [{"name": "locked", "listen-addr": [endpoint], "endpoints": locked.etcd.endpoints,
                                                  "user": "root:secret"}]}))
        proxy = self.proxy(unlocked.etcd.endpoints, "--mirror=*", f"--config-file={config}")
        for state in ('"serving"', '"guarded"'):
            self.wait_for_mirror(proxy, state)
        self.client(proxy.endpoint).watch().create("/public")
        self.client(endpoint, locked.login("app")).watch().create("/private")
        for address, expected in ((proxy.endpoint, (True, False)), (endpoint, (True, True))):
            page = fetch(address, "/debug/watchers", basic("root"))[1]
            self.assertEqual(("/public" in page, "/private" in page), expected)


class Members(AuthCase):
    def test_v2_nodes_expire_on_time(self):
        endpoint = self.users("--enable-v2").member.endpoint
        for path in ("dir?dir=true&ttl=3", "dir/child?value=v", "file?value=v&ttl=3"):
            self.assertEqual(fetch(endpoint, f"/v2/keys/{path}", basic("app"), method="PUT")[0], 201)
        # The leases alone would take 13 s and leave the child.
        wait_for(lambda: all(fetch(endpoint, f"/v2/keys/{path}", basic("app"))[0] == 404 for path in ("file", "dir/child")), "expiry", 7)

    def test_v2_nodes_expire_on_time_after_a_restart(self):
        admin = self.users("--enable-v2")
        endpoint = admin.member.endpoint
        for path in ("dir?dir=true&ttl=3", "dir/child?value=v", "deleted?dir=true&ttl=100"):
            self.assertEqual(fetch(endpoint, f"/v2/keys/{path}", basic("app"), method="PUT")[0], 201)
        admin.restart()
        self.assertIn("expiration", json.loads(fetch(endpoint, "/v2/keys/deleted?dir=true", basic("app"), method="DELETE")[1])["prevNode"])
        # The directory's lease does not remove the child.
        wait_for(lambda: fetch(endpoint, "/v2/keys/dir/child", basic("app"))[0] == 404, "expiry")

    def test_every_rpc_enforces_the_permission_of_its_row(self):
        table = (cluster.ROOT / "etcd/rpcs.cc").read_text()
        rows = re.findall(r'\.path = "([^"]+)",\s+\.permission = Permission::k(\w+)', table)
        self.assertEqual(len(rows), table.count(".path = "))
        admin = self.users()
        lease = int(admin.as_root("lease/grant", TTL=300)["ID"])
        admin.put("/k/1", "v", lease)
        message, url = etcd_grpc.message, f"http://127.0.0.1:{cluster.free_port()}"
        key, leader = message(f1="/k"), message(f1=message(f1="/k", f2="/k/1", f3=2, f4=lease))
        # Valid requests, where a name in field 1 is not one.
        requests = {"Txn": message(f2=message(f1=key)), "Watch": message(f1=key), "LeaseKeepAlive": message(f1=lease),
                    "MemberAdd": message(f1=url), "MemberUpdate": message(f1=1, f2=url), "Proclaim": leader, "Resign": leader}
        for server in (admin.member, self.proxy(admin.etcd.endpoints)):
            anonymous, guest = self.client(server.endpoint), self.client(server.endpoint, admin.login("guest"))
            for path, permission in rows:
                name = path.rpartition("/")[2]
                refused = [(anonymous, "user name is empty"), (guest, "permission denied")]
                for client, error in refused[:{"Public": 0, "User": 1}.get(permission, 2)]:
                    with self.subTest(server=server.name, rpc=name, error=error):
                        try:
                            answer = next(client.channel.unary_stream(path)(requests.get(name, key), 15, client.metadata), None)
                        except RpcError as failure:
                            answer = failure.details().encode()
                        if name == "Observe":  # as in etcd, it ends without a message
                            self.assertIsNone(answer)
                        else:
                            self.assertIn(error.encode(), answer)
        self.assertEqual([path.rpartition("/")[2] for path, permission in rows if permission == "Public"], ["AuthStatus", "Authenticate"])


if __name__ == "__main__":
    support.main()
