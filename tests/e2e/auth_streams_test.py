#!/usr/bin/env tests/python
"""Streams and tokens at the proxy while authentication or the members change.    auth_streams_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import time

from tests.clients import remote_cluster
from tests.e2e import support
from tests.e2e.auth_support import PASSWORD, AuthCase, Code, RpcError, etcd_grpc
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go
from tests.lib.relay import Relay


class AnonymousWatch(AuthCase):
    def setUp(self):
        super().setUp()
        self.admin = self.users(enabled=False)
        self.revision = self.admin.put("/k", "public")
        self.relay = Relay(self.admin.member.endpoint)
        self.addCleanup(self.relay.close)
        self.front = self.proxy([self.relay.endpoint], "--mirror=*", "--threads=1", f"--user=root:{PASSWORD}")
        self.wait_for_mirror(self.front, '"serving"')
        self.watch = self.client(self.front.endpoint).watch()

    def cut(self):
        self.client(self.front.endpoint).value("/k")  # waits until the mirror is verified
        self.relay.cut()
        self.wait_for_mirror(self.front, "cut_off_for_ms")

    def test_future_revision_just_after_auth_enable(self):
        self.admin.switch(True)
        answer = self.watch.create("/k", start=self.revision + 1)
        self.assertTrue(answer.canceled)
        self.assertIn("user name is empty", answer.reason)

    def test_opened_during_an_outage_in_which_authentication_was_enabled(self):
        self.cut()
        self.admin.switch(True)
        watches = {start: self.client(self.front.endpoint).watch() for start in (0, self.revision + 1)}
        for start, watch in watches.items():
            self.assertFalse(watch.create("/k", start=start).canceled)
        self.admin.put("/k", "secret")
        self.relay.mend()
        for watch in watches.values():
            self.assertIsNone(watch.receive())
            self.assertEqual(watch.stream.error.code(), Code.UNAVAILABLE)
        self.assertTrue(self.watch.create("/k", start=self.revision + 1).canceled)

    def test_opened_during_an_outage_without_authentication(self):
        first = self.admin.put("/k", "before")
        self.cut()
        self.assertFalse(self.watch.create("/k", start=first).canceled)
        self.admin.put("/k", "during")
        self.relay.mend()
        events = self.watch.events(2)
        self.admin.put("/k", "after")
        events += self.watch.events(1)
        self.assertEqual([kv.value for _, kv, _ in events], [b"before", b"during", b"after"])

        def back_on_the_mirror():
            self.admin.put("/k", "again")  # a watcher moves at an event, once the mirror is verified
            return support.total(support.metrics(self.front.port), "gatehouse_proxy_watchers", source="mirror") == 1
        wait_for(back_on_the_mirror, "the watcher to return to the mirror")


class Tokens:
    KIND: str

    def test_streams_end_with_unavailable_when_the_member_has_lost_their_token(self):
        admin = self.users(kind=self.KIND)
        relay = Relay(admin.member.endpoint)
        self.addCleanup(relay.close)
        proxy = self.proxy([relay.endpoint], "--mirror-by-use=false")
        client = self.client(proxy.endpoint, admin.login("app"))
        lease = client.grant(300)
        admin.as_root("election/campaign", name=b64("/election"), lease=lease, value=b64("leader"))
        watch, observe, renew = client.watch(), client.stream("/v3electionpb.Election/Observe"), client.stream(etcd_grpc.KEEP_ALIVE)
        self.assertFalse(watch.create("/k").canceled)
        observe.send(etcd_grpc.message(f1="/election"))
        observe.half_close()
        renew.send(etcd_grpc.message(f1=lease))
        self.assertTrue(observe.receive() and renew.receive())
        admin.as_root("auth/user/changepw", name="app", password=PASSWORD)  # drops the token, as a restart does
        relay.cut()
        relay.mend()
        streams = {"watch": watch.stream, "observe": observe}
        if self.KIND != cluster.ETCD_34:  # which checks no keep-alives
            streams["keep-alive"] = renew
        for name, stream in streams.items():
            with self.subTest(name):
                if stream is renew:
                    renew.send(etcd_grpc.message(f1=lease))
                self.assertIsNone(stream.receive())
                self.assertEqual(stream.error.code(), Code.UNAVAILABLE)
                self.assertIn("authenticate and open it again", stream.error.details())

    def test_a_token_in_use_stays_valid_at_every_member(self):
        ttl_s = 5
        admin = self.users(f"--auth-token-ttl={ttl_s}", size=3, kind=self.KIND)
        proxy = self.proxy(admin.etcd.endpoints, "--mirror-by-use=false", f"--preferred-endpoints={admin.member.endpoint}")
        used, idle = admin.login("app"), admin.login("app")
        self.client(proxy.endpoint, idle).put("/k", "v")
        writer = self.client(proxy.endpoint, used)
        end = time.monotonic() + ttl_s + 3
        while time.monotonic() < end:
            writer.put("/k", "v")
            time.sleep(0.1)
        for endpoint in admin.etcd.endpoints:
            self.assertEqual(self.client(endpoint, used).value("/k"), b"v")
            with self.assertRaisesRegex(RpcError, "invalid auth token"):
                self.client(endpoint, idle).value("/k")


@needs_go
class NewTokens(AuthCase):
    """Since etcd 3.5.3, a member refuses a simple token until it has applied the login, which may be after the client has the token."""

    def test_every_call_works_right_after_a_login(self):
        stack = self.enterContext(contextlib.ExitStack())
        remote = remote_cluster.RemoteCluster(cluster.ETCD_37, self.scratch(), stack, ["--unsafe-no-fsync"])
        remote.enable_users()
        message, leader = etcd_grpc.message, self.client(remote.leader().endpoint)

        def log_in():
            answer = leader.call("/etcdserverpb.Auth/Authenticate", message(f1="app", f2=remote_cluster.PASSWORD))
            return [("token", etcd_grpc.one(answer.fields, 2).decode())]

        proxy = self.proxy(remote.members.endpoints, "--threads=1")
        client = self.client(proxy.endpoint)
        lease = etcd_grpc.one(leader.call(etcd_grpc.GRANT, message(f1=300), log_in()).fields, 2)
        leader.call("/v3electionpb.Election/Campaign", message(f1="/election", f2=lease, f3="leader"), log_in())
        wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_upstream_healthy") == 3, "all members")
        remote.peer_link.shape(40)
        streams = {"/v3electionpb.Election/Observe": message(f1="/election"), etcd_grpc.KEEP_ALIVE: message(f1=lease)}
        for _ in range(6):
            # Open streams make the proxy choose another member for the next.
            self.assertEqual(client.watch(log_in()).create("/k").reason, "")
        for path, request in [*streams.items()] * 3:
            stream = client.stream(path, log_in())
            stream.send(request)
            if path != etcd_grpc.KEEP_ALIVE:
                stream.half_close()
            self.assertTrue(stream.receive(), (path, stream.error))
        for _ in range(3):
            client.range("/k", serializable=True, metadata=log_in())
            client.call("/v3lockpb.Lock/Lock", message(f1="/lock", f2=lease), log_in())


class TokensOfOurs(Tokens, AuthCase):
    KIND = cluster.OURS


class TokensOfEtcd34(Tokens, AuthCase):
    KIND = cluster.ETCD_34


@needs_go
class TokensOfEtcd37(Tokens, AuthCase):
    KIND = cluster.ETCD_37

    def test_etcdctl_watch_survives_a_restart_of_its_member(self):
        admin = self.users()
        proxy = self.proxy(admin.etcd.endpoints, "--mirror-by-use=false")
        try:
            etcdctl = cluster.oracle_go_bin() / "etcdctl"
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        watch = self.daemon(etcdctl, f"--endpoints={proxy.endpoint}", f"--user=app:{PASSWORD}", "watch", "/k", "--rev=1", name="etcdctl")
        admin.put("/k", "first value")
        self.assert_logs(watch, "first value", 30)
        admin.restart()
        admin.put("/k", "second value")
        wait_for(lambda: watch.check_alive() and "second value" in watch.log(), "the event after the restart")


if __name__ == "__main__":
    support.main()
