#!/usr/bin/env tests/python
"""Open streams whose user loses access, directly and through proxies.    revoked_watches_test.py [--proxy PROGRAM] [TEST]

After each change a secret is written. The stream must end before it, while those of other users continue.
"""

import http.client
import json

from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, Code, etcd_grpc, fetch
from tests.lib import websocket
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

KEY = "/v2/k"
DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"


class RevokedWatches(AuthCase):
    def start(self, *flags, enabled=True):
        self.admin = self.users("--enable-v2", *flags, enabled=enabled)
        self.admin.put(KEY, "public")
        account, member = f"--user=root:{PASSWORD}", self.admin.member
        forwarding = self.proxy([member.endpoint], "--mirror-by-use=false", "--enable-v2")
        configured = self.proxy([member.endpoint], account, "--mirror=/v2/", "--enable-v2")
        self.automatic = self.proxy([member.endpoint], account)
        chained = self.proxy([configured.endpoint], account, "--mirror=/v2/")
        for proxy in (configured, chained):
            self.wait_for_mirror(proxy, '"guarded"' if enabled else '"serving"')
        self.v2_servers = [member, forwarding, configured]
        self.coalescing = [configured, self.automatic, chained]
        self.servers = [member, forwarding, *self.coalescing]

    def watches(self, token):
        """Several on each server, and coalesced wherever they can be."""
        def coalesced(proxy):
            return support.total(support.metrics(proxy.port), "gatehouse_proxy_watchers", source="mirror")

        found = [self.client(server.endpoint, token).watch() for server in self.servers for _ in range(3)]
        for watch in found:
            self.assertFalse(watch.create(KEY).canceled)
        for proxy in self.coalescing:
            wait_for(lambda proxy=proxy: coalesced(proxy) >= 3 and not support.total(
                support.metrics(proxy.port), "gatehouse_proxy_watchers", source="member"), "the watchers to be coalesced")
        return found

    def add_user(self, name):
        """With a role of the same name."""
        self.admin.as_root("auth/role/add", name=name)
        self.admin.as_root("auth/role/grant", name=name, perm={"permType": "READ", "key": b64(KEY)})
        self.admin.as_root("auth/user/add", name=name, password=PASSWORD)
        self.admin.as_root("auth/user/grant", user=name, role=name)

    def assert_events(self, watches, value):
        for watch in watches:
            self.assertEqual([kv.value for _, kv, _ in watch.events(1)], [value.encode()])

    def assert_ended(self, watches):
        for watch in watches:
            while answer := watch.receive():  # a proxy first sends the point at which to resume
                self.assertEqual((answer.canceled, answer.events), (False, []))
            self.assertEqual(watch.stream.error.code(), Code.UNAVAILABLE)

    def assert_ended_over_http(self, messages):
        while "error" not in (message := next(messages)):
            self.assertEqual(list(message["result"].keys() - {"watch_id"}), ["header"])
        self.assertEqual(message["error"]["code"], Code.UNAVAILABLE.value[0])

    def test_every_way_to_lose_a_permission(self):
        def replace_user(name):
            self.admin.as_root("auth/user/delete", name=name)
            self.admin.as_root("auth/user/add", name=name, password="another")
            self.admin.as_root("auth/user/grant", user=name, role=name)

        changes = {"user deleted": lambda name: self.admin.as_root("auth/user/delete", name=name),
                   "user replaced": replace_user,
                   "role revoked": lambda name: self.admin.as_root("auth/user/revoke", name=name, role=name),
                   "role deleted": lambda name: self.admin.as_root("auth/role/delete", role=name),
                   "permission revoked": lambda name: self.admin.as_root("auth/role/revoke", role=name, key=b64(KEY))}
        self.start()
        bystanders = self.watches(self.admin.login("app"))
        for name, change in changes.items():
            with self.subTest(name):
                self.add_user(name)
                watches = self.watches(self.admin.login(name))
                change(name)
                self.admin.put(KEY, name)
                self.assert_ended(watches)
                self.assert_events(bystanders, name)

    def test_a_stream_ends_even_if_nothing_is_written(self):
        self.start()
        watches = self.watches(self.admin.login("former"))
        self.admin.as_root("auth/user/delete", name="former")
        self.assert_ended(watches)

    def test_a_user_who_moves_to_another_role_resumes_without_a_gap(self):
        self.start()
        self.add_user("successor")
        watches = self.watches(self.admin.login("former"))
        self.admin.as_root("auth/user/revoke", name="former", role="app")
        self.admin.put(KEY, "between")
        self.assert_ended(watches)
        token = self.admin.login("former")
        clients = [self.client(server.endpoint, token) for server in self.servers]
        self.assertEqual({client.watch().create(KEY).reason for client in clients}, {DENIED})
        self.admin.as_root("auth/user/grant", user="former", role="successor")
        for client in clients:
            start = client.range(KEY).revision
            watch = client.watch()
            self.assertFalse(watch.create(KEY, start=start).canceled)
            self.assert_events([watch], "between")

    def test_a_watcher_outlives_its_token(self):
        key = self.scratch() / "key"
        key.write_text("k" * 32)
        for flags in ([], [f"--auth-token=jwt,sign-method=HS256,priv-key={key}"]):
            self.start(*flags)
            token = self.admin.login("former")
            watches = self.watches(token)
            self.admin.as_root("auth/user/changepw", name="former", password="another")
            self.assertNotEqual(fetch(self.admin.member.endpoint, "/v3/kv/range", token, {"key": b64(KEY)})[0], 200)
            self.admin.put(KEY, "later")
            self.assert_events(watches, "later")
            self.admin.as_root("auth/user/revoke", name="former", role="app")
            self.admin.put(KEY, "secret")
            self.assert_ended(watches)

    def test_authentication_enabled_under_anonymous_watchers(self):
        self.start(enabled=False)
        watches = self.watches({})
        self.admin.switch(True)
        self.admin.put(KEY, "secret")
        self.assert_ended(watches)

    def http_stream(self, server, token, path, body=None):
        connection = http.client.HTTPConnection(server.endpoint, timeout=support.CALL_TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.request("POST" if body else "GET", path, body and json.dumps(body), token)
        response = connection.getresponse()
        self.assertEqual(response.status, 200)
        return response

    def test_rest_watches(self):
        self.start()
        token = self.admin.login("former")
        token["accept"] = "text/event-stream"
        requests = [f"/v3/watch?key={KEY}"], ["/v3/watch", {"create_request": {"key": b64(KEY)}}]
        streams = [(json.loads(line[line.index(b"{"):]) for line in self.http_stream(server, token, *request) if b"{" in line)
                   for server in self.servers for request in requests]
        for stream in streams:
            self.assertTrue(next(stream)["result"]["created"])
        self.admin.as_root("auth/user/delete", name="former")
        self.admin.put(KEY, "secret")
        for stream in streams:
            self.assert_ended_over_http(stream)

    def test_websocket_watches(self):
        self.start()
        headers = [": ".join(each) for each in self.admin.login("former").items()]
        sockets = [websocket.WebSocket(int(server.endpoint.split(":")[1]), "/v3/watch", headers) for server in self.servers]
        for socket in sockets:
            self.addCleanup(socket.close)
            socket.send(json.dumps({"create_request": {"key": b64(KEY)}}))
            self.assertIn('"created":true', socket.receive_text())
        self.admin.as_root("auth/user/delete", name="former")
        self.admin.put(KEY, "secret")
        for socket in sockets:
            self.assert_ended_over_http(map(json.loads, iter(socket.receive_text, None)))

    def test_v2_waits_do_not_share_the_fate_of_other_users(self):
        self.start()
        waits = [(user, self.http_stream(server, self.admin.login(user), "/v2/keys/k?wait=true")) for server in self.v2_servers
                 for user in ("former", "app", "former")]
        self.admin.as_root("auth/user/revoke", name="former", role="app")
        self.admin.put(KEY, "secret")
        for user, wait in waits:
            self.assertEqual(b"secret" in wait.read(), user == "app")

    def test_election_observers(self):
        self.start()
        self.admin.put("/v2/election/1", "public")
        observers = [self.client(server.endpoint, self.admin.login("former")).stream("/v3electionpb.Election/Observe")
                     for server in self.servers]
        for observer in observers:
            observer.send(etcd_grpc.message(f1="/v2/election"))
            observer.half_close()
            self.assertIn(b"public", observer.receive())
        self.admin.as_root("auth/user/revoke", name="former", role="app")
        self.admin.put("/v2/election/1", "secret")
        for observer in observers:
            self.assertIsNone(observer.receive())


if __name__ == "__main__":
    support.main()
