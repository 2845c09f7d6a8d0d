#!/usr/bin/env tests/python
"""Mirrors of a cluster with authentication: who may read reads out of them, who may not gets the member's own words, and
what is taken back is gone when it should be. On etcd 3.4 and 3.7, and on ours.
"""

import sys
import time
import unittest

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_rest
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.lib.go_cases import needs_go

import grpc

from tests.lib import etcd_grpc

from tests.lib.etcd_grpc import ALL, message, one

AUTH = "/etcdserverpb.Auth/"
PASSWORD = "pa:ss"
VALID_S = 1.0  # for so long a yes counts for serializable reads


def outcome(call):
    """What a call comes to: its keys, or its error."""
    try:
        return [kv.key for kv in call().kvs]
    except grpc.RpcError as error:
        return error.code().name, error.details()


class MirrorAuth:
    KIND = None

    @classmethod
    def setUpClass(cls):
        try:
            cluster.server_binary(cls.KIND)
        except cluster.NotHere as missing:
            raise unittest.SkipTest(str(missing))

    def start_cluster(self, *flags):
        self.cluster = cluster.EtcdCluster(1, self.scratch(), ["--bcrypt-cost=4", *flags], kind=self.KIND)
        self.cluster.start()
        self.addCleanup(self.cluster.stop)
        self.member = self.client(self.cluster.endpoints[0])
        for key in ("/a/1", "/a/2", "/b/1"):
            self.member.put(key, "v")
        for role, start, end in (("reader", "/a/", "/a0"), ("root", None, None)):
            self.member.call(AUTH + "RoleAdd", message(f1=role))
            if start:
                self.member.call(AUTH + "RoleGrantPermission", message(f1=role, f2=message(f1=0, f2=start, f3=end)))
        for user, role in (("root", "root"), ("alice", "reader"), ("bob", None)):
            self.member.call(AUTH + "UserAdd", message(f1=user, f2=PASSWORD, f3=message(f1=False)))
            if role:
                self.member.call(AUTH + "UserGrantRole", message(f1=user, f2=role))

    def client(self, endpoint, metadata=()):
        client = etcd_grpc.Client(endpoint, metadata)
        self.addCleanup(client.close)
        return client

    def sign_in(self, user):
        """The user's token, as metadata."""
        answer = self.member.call(AUTH + "Authenticate", message(f1=user, f2=PASSWORD))
        return [("token", one(answer.fields, 2).decode())]

    def enable(self):
        self.member.call(AUTH + "AuthEnable", b"")
        self.root = self.client(self.cluster.endpoints[0], self.sign_in("root"))

    def start_proxy(self, *flags):
        self.proxy_ = self.proxy(self.cluster.endpoints, "--mirror=*", *(flags or [f"--user=root:{PASSWORD}"]))
        return self.client(self.proxy_.endpoint)

    def state(self):
        answer = cluster.http_get(self.proxy_.port, "/debug/mirrors")
        return next((state for state in ("serving", "guarded", "denied") if f'"{state}"' in answer[1].decode()), None)

    def guarded(self, *flags):
        """A cluster with authentication and a proxy whose mirror is there for those who may read."""
        self.start_cluster(*flags)
        self.enable()
        proxy = self.start_proxy()
        wait_for(lambda: self.state() == "guarded", "the mirror to be there")
        return proxy

    def count(self, name, **labels):
        return support.total(support.metrics(self.proxy_.port), name, **labels)

    def from_mirror(self):
        return self.count("gatehouse_proxy_cache_requests_total", result="hit") + self.count(
            "gatehouse_proxy_cache_requests_total", result="stale_wait")

    def member_calls(self):
        port = self.cluster.members[0].health_port
        return support.total(support.metrics(port, "/metrics"), "grpc_server_handled_total", grpc_service="etcdserverpb.KV")

    def test_who_may_read_reads_from_the_mirror(self):
        proxy = self.guarded()
        alice = self.sign_in("alice")
        before = self.from_mirror()
        for serializable in (True, False):
            self.assertEqual(outcome(lambda: proxy.range("/a/", "/a0", serializable, alice)), [b"/a/1", b"/a/2"])
        revision = self.root.put("/a/3", "new").revision
        answer = proxy.range("/a/3", metadata=alice)
        self.assertEqual((answer.kvs[0].value, answer.revision), (b"new", revision))
        self.assertEqual(self.from_mirror(), before + 3)
        status, _ = try_post(self.proxy_.port, "/v3/kv/range", {"key": b64("/a/1")})
        self.assertEqual(status, 400)
        headers = ["-H", f"Authorization: {alice[0][1]}"]
        _, status, body, _ = support.curl(*headers, "-d", f'{{"key":"{b64("/a/1")}"}}', self.proxy_.url + "/v3/kv/range")
        self.assertEqual(status, "1.1 200", body)
        self.assertEqual(self.from_mirror(), before + 4)

    def test_thousands_of_reads_cost_a_member_few_calls(self):
        proxy = self.guarded()
        alice = self.sign_in("alice")
        before, reads, start = self.member_calls(), 3000, time.monotonic()
        for i in range(reads):
            proxy.range(f"/a/{i}", serializable=True, metadata=alice)
        # Each second: a yes for /a/ to be had anew, by way of what was refused; the mirror's own question.
        took_s = time.monotonic() - start
        self.assertLess(self.member_calls() - before, 10 + 5 * took_s)
        self.assertGreaterEqual(self.count("gatehouse_proxy_cache_requests_total", result="hit"), reads * 0.9)

    def test_who_may_not_read_gets_the_members_words(self):
        proxy = self.guarded()
        callers = {user: self.sign_in(user) for user in ("root", "alice", "bob")}
        callers.update({"nobody": [], "a stranger": [("token", "no.1")], "by another name": [("authorization", callers["alice"][0][1])]})
        ranges = [("/a/1", None), ("/b/1", None), ("/a/", "/a0"), ("/a/", "/b0"), ("/a/1", ALL), (ALL, ALL)]
        for caller in ("root", *callers):  # root first: what it has read is no one else's
            for key, end in ranges:
                for serializable in (True, False):
                    with self.subTest(caller=caller, key=key, end=end, serializable=serializable):
                        theirs, ours = (outcome(lambda c=c: c.range(key, end, serializable, callers[caller]))
                                        for c in (self.member, proxy))
                        self.assertEqual(ours, theirs)

    def test_a_permission_that_is_taken_back(self):
        proxy = self.guarded()
        alice = self.sign_in("alice")
        denied = ("PERMISSION_DENIED", "etcdserver: permission denied")
        for _ in range(3):
            self.assertEqual(outcome(lambda: proxy.range("/a/1", serializable=True, metadata=alice)), [b"/a/1"])
            self.root.call(AUTH + "UserRevokeRole", message(f1="alice", f2="reader"))
            gone = time.monotonic()
            while True:
                asked = time.monotonic()
                if outcome(lambda: proxy.range("/a/1", serializable=True, metadata=alice)) == denied:
                    break
                self.assertLess(asked - gone, VALID_S + 0.2)  # the loop may have been held up between clock and answer
            self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=alice)), denied)
            self.root.call(AUTH + "UserGrantRole", message(f1="alice", f2="reader"))
            self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=alice)), [b"/a/1"])
            # Linearizable reads know at once.
            self.root.call(AUTH + "UserRevokeRole", message(f1="alice", f2="reader"))
            self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=alice)), denied)
            self.root.call(AUTH + "UserGrantRole", message(f1="alice", f2="reader"))

    def poll_across(self, proxy, metadata, revoke):
        """Reads a key until it is refused, while `revoke` takes the permission away and the key changes."""
        self.assertEqual(proxy.value("/a/1", serializable=True, metadata=metadata), b"v")
        revoke()
        self.root.put("/a/1", "secret")
        with self.assertRaises(grpc.RpcError):
            wait_for(lambda: self.assertEqual(proxy.value("/a/1", serializable=True, metadata=metadata), b"v"), "the refusal")

    def test_a_value_written_after_a_revocation_is_never_read(self):
        proxy = self.guarded()
        self.poll_across(proxy, self.sign_in("alice"), lambda: self.root.call(AUTH + "UserRevokeRole", message(f1="alice", f2="reader")))

    def test_a_value_written_after_auth_enable_is_never_read_anonymously(self):
        self.start_cluster()
        proxy = self.start_proxy()
        wait_for(lambda: self.state() == "serving", "the mirror to be there")
        self.poll_across(proxy, [], self.enable)

    def test_tokens_that_end(self):
        proxy = self.guarded("--auth-token-ttl=2")
        invalid = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
        for end in ("unused", "password"):
            alice = self.sign_in("alice")
            for serializable in (True, False):
                self.assertEqual(outcome(lambda s=serializable: proxy.range("/a/1", serializable=s, metadata=alice)), [b"/a/1"])
            if end == "unused":  # for longer than its time, and the second with which members look at that
                while outcome(lambda: proxy.range("/a/1", serializable=True, metadata=alice)) != invalid:
                    time.sleep(4)
            else:
                root = self.client(self.cluster.endpoints[0], self.sign_in("root"))
                root.call(AUTH + "UserChangePassword", message(f1="alice", f2=PASSWORD))
            self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=alice)), invalid)
        # That of the proxy has ended, too, or was used all the time: clients see nothing of it.
        revision = self.client(self.cluster.endpoints[0], self.sign_in("root")).put("/a/1", "v").revision
        before = self.from_mirror()
        self.assertEqual(proxy.range("/a/1", metadata=self.sign_in("alice")).revision, revision)
        self.assertEqual(self.from_mirror(), before + 1)

    def test_watches(self):
        proxy = self.guarded()
        alice, bob = self.sign_in("alice"), self.sign_in("bob")
        for metadata in (bob, [], [("token", "no.1")]):
            theirs, ours = (c.watch(metadata).create("/a/", "/a0") for c in (self.member, proxy))
            self.assertEqual((ours.watch_id, ours.created, ours.canceled, ours.reason),
                             (theirs.watch_id, theirs.created, theirs.canceled, theirs.reason))
            self.assertTrue(ours.canceled)
        revision = self.root.put("/a/2", "v").revision
        watch = proxy.watch(alice)
        self.assertFalse(watch.create("/a/", "/a0").canceled)
        past = watch.create("/a/2", start=revision)
        self.assertEqual(self.count("gatehouse_proxy_watchers", source="mirror"), 2)
        self.assertEqual([kv.key for _, kv, _ in watch.events(1)], [b"/a/2"])
        refused = watch.create("/b/1")
        self.assertTrue(refused.canceled and "permission denied" in refused.reason, refused.reason)
        watch.cancel(past.watch_id)
        self.assertTrue(watch.receive().canceled)
        revision = self.root.put("/a/1", "earlier").revision
        self.assertEqual([kv.value for _, kv, _ in watch.events(1)], [b"earlier"])
        watch.ask_progress()
        answer = watch.receive()
        self.assertEqual((answer.watch_id, answer.revision), (-1, revision))
        # As at the member: etcd lets an open watch continue, and ours ends its stream.
        direct = self.member.watch(alice)
        self.assertFalse(direct.create("/a/", "/a0").canceled)
        self.root.call(AUTH + "UserRevokeRole", message(f1="alice", f2="reader"))
        self.root.put("/a/1", "later")
        for each in (direct, watch):
            while (answer := each.receive()) and not answer.events:  # a proxy first sends the points at which to resume
                self.assertFalse(answer.canceled)
            if self.KIND == cluster.OURS:
                self.assertEqual((answer, each.stream.error.code()), (None, grpc.StatusCode.UNAVAILABLE))
            else:
                self.assertEqual([kv.value for _, kv, _ in answer.events], [b"later"])
        self.assertTrue((proxy.watch(alice) if self.KIND == cluster.OURS else watch).create("/a/", "/a0").canceled)

    def test_authentication_is_switched_on_and_off(self):
        self.start_cluster()
        proxy = self.start_proxy()
        wait_for(lambda: self.state() == "serving", "the mirror to be there")
        self.assertEqual(outcome(lambda: proxy.range("/b/1")), [b"/b/1"])
        self.enable()
        nameless = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
        self.assertEqual(outcome(lambda: proxy.range("/b/1")), nameless)
        wait_for(lambda: self.state() == "guarded", "the mirror to be there again")
        self.assertEqual(outcome(lambda: proxy.range("/b/1", serializable=True)), nameless)
        before = self.from_mirror()
        self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=self.sign_in("alice"))), [b"/a/1"])
        self.assertEqual(self.from_mirror(), before + 1)
        self.root.call(AUTH + "AuthDisable", b"")
        self.assertEqual(outcome(lambda: proxy.range("/b/1")), [b"/b/1"])
        self.member.put("/b/2", "v")
        wait_for(lambda: self.state() == "serving", "the mirror to be everybody's again")
        self.assertEqual(outcome(lambda: proxy.range("/b/2")), [b"/b/2"])

    def test_anonymous_watchers_alone_reopen_the_mirror(self):
        proxy = self.guarded()
        self.root.call(AUTH + "AuthDisable", b"")
        watch = proxy.watch()
        self.assertFalse(watch.create("/a/", "/a0").canceled)
        wait_for(lambda: self.count("gatehouse_proxy_watchers", source="mirror") == 1, "the watcher to move to the mirror")

    def test_no_anonymous_request_is_refused_while_no_client_is_anonymous(self):
        def reads(**labels):
            return support.total(support.metrics(self.cluster.members[0].health_port, "/metrics"), "grpc_server_handled_total",
                                 grpc_method="Range", **labels)

        self.guarded()
        before, refused = reads(grpc_code="OK"), reads(grpc_code="InvalidArgument")
        self.assertGreater(refused, 0)  # which is how it has learned that it needs its user
        wait_for(lambda: reads(grpc_code="OK") > before + 11, "more checks than there were between two anonymous ones")
        self.assertEqual(reads(grpc_code="InvalidArgument"), refused)

    def test_a_member_that_forgets_all_tokens(self):
        proxy = self.guarded()
        self.cluster.members[0].kill()
        self.cluster.members[0].start()
        self.member = self.client(self.cluster.endpoints[0])
        alice = self.sign_in("alice")
        self.client(self.cluster.endpoints[0], self.sign_in("root")).put("/a/1", "after")
        before = self.from_mirror()

        def read():
            try:
                value = proxy.value("/a/1", metadata=alice)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE)
                return False  # the proxy has yet to dial the member again
            self.assertEqual(value, b"after")
            return self.from_mirror() > before
        wait_for(read, "the mirror to be fed again")

    def test_the_proxy_may_not_read_itself(self):
        self.start_cluster()
        self.enable()
        alice = self.sign_in("alice")
        for flags, line in (([f"--user=alice:{PASSWORD}"], "permission denied"),
                            (["--user=root", "--password=hunter2"], "the members do not let the proxy sign in"),
                            (["--threads=1"], "user name is empty")):
            with self.subTest(flags=flags):
                proxy = self.start_proxy(*flags)
                self.assert_logs(self.proxy_, "the members do not let the proxy read the range of a mirror")
                self.assert_logs(self.proxy_, line)
                self.assertEqual(self.state(), "denied")
                self.assertEqual(outcome(lambda: proxy.range("/a/1", metadata=alice)), [b"/a/1"])
                watch = proxy.watch(alice)
                self.assertFalse(watch.create("/a/1").canceled)
                self.root.put("/a/1", "v")
                self.assertEqual(len(watch.events(1)), 1)
                self.assertEqual(self.from_mirror(), 0)
                for secret in (PASSWORD, "hunter2"):
                    self.assertNotIn(secret, self.proxy_.log())

    def test_the_proxy_registers_itself(self):
        self.start_cluster()
        self.enable()
        self.start_proxy(f"--user=root:{PASSWORD}", "--resolver-prefix=/proxies", "--resolver-ttl=60",
                         "--advertise-client-url=127.0.0.1:23790")
        wait_for(lambda: self.root.range("/proxies/", "/proxies0").kvs, "the registration")
        self.assertEqual(self.proxy_.stop(), 0)
        self.assertEqual(self.root.range("/proxies/", "/proxies0").kvs, [])


class WithEtcd34(MirrorAuth, Case):
    KIND = cluster.ETCD_34


@needs_go
class WithEtcd37(MirrorAuth, Case):
    KIND = cluster.ETCD_37


class WithOurs(MirrorAuth, Case):
    KIND = cluster.OURS

    def fetch(self, user, path, body=None):
        """The response on a new connection, which may reach any of the proxy's threads."""
        headers = {"authorization": "Basic " + b64(user), **etcd_rest.JSON_TYPE}
        return etcd_rest.request(self.proxy_, "POST" if body else "GET", path, body, headers, timeout_s=30)

    def test_stale_permissions_hold_during_an_outage(self):
        self.start_cluster()
        self.member.put("/a/large", "v" * 1_000_000)
        self.enable()
        self.start_proxy(f"--user=root:{PASSWORD}", "--max-stale-permissions=1h", "--threads=3")
        wait_for(lambda: self.state() == "guarded", "the mirror")
        alice, root, key = f"alice:{PASSWORD}", f"root:{PASSWORD}", "/v3/key?key=/a/1&serializable=true"
        self.assertEqual(self.fetch(alice, key).status, 200)
        self.assertEqual(self.fetch(root, "/services").status, 200)
        self.cluster.members[0].kill()

        def marked_as_stale():
            response = self.fetch(alice, key)
            self.assertEqual(response.status, 200)
            return response.headers["x-gatehouse-source"] == "mirror"

        wait_for(marked_as_stale, "a stale response")
        for _ in range(6):
            response = self.fetch(root, "/services")
            self.assertEqual((response.status, response.headers["x-gatehouse-source"]), (200, "mirror"))
        for name in ("/a/2", "/a/large"):
            headers = self.fetch(alice, "/v3/kv/range", {"key": b64(name), "serializable": True}).headers
            for prefix in ("", "grpc-metadata-"):
                self.assertEqual(headers[prefix + "x-gatehouse-source"], "mirror")
                self.assertGreater(int(headers[prefix + "x-gatehouse-age"].removesuffix("ms")), 3000)
        self.assertEqual(self.fetch(alice, "/services").status, 503)
        self.assertEqual(self.fetch("alice:wrong", key).status, 503)


if __name__ == "__main__":
    support.main()
