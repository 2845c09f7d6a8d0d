#!/usr/bin/env tests/python
"""A proxy that keeps running while its cluster is restored from an older snapshot, and its copies on disk.
restore_test.py [--proxy PROGRAM] [TEST]"""

import json
import shutil
import socket

import grpc

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, dns_message, etcd_grpc
from tests.lib.cluster import ctl, wait_for
from tests.lib.etcd_rest import try_post
from tests.lib.go_cases import needs_go
from tests.lib.mirrors import attract
from tests.lib.relay import Relay

PATIENCE_S = 20.0


class Restores:
    kind = ""

    def setUp(self):
        super().setUp()
        try:
            self.member = self.enterContext(cluster.EtcdCluster(
                1, self.scratch(), ["--heartbeat-interval=20", "--election-timeout=200"], kind=self.kind)).members[0]
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        self.relay = self.enterContext(Relay(self.member.endpoint))
        self.snapshot = self.scratch() / "snapshot.db"
        self.direct = self.client(self.member)

    def client(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def mirroring(self, *flags):
        proxy = self.proxy([self.relay.endpoint], "--mirror=*", "--threads=2", *flags)
        wait_for(lambda: self.metric(proxy, "cache_serving") >= 1, "the mirror to serve")
        return proxy

    @staticmethod
    def metric(proxy, name, **labels):
        return support.total(support.metrics(proxy.port), f"gatehouse_proxy_{name}", **labels)

    def save(self, *flags):
        ctl(self.member, *flags, "snapshot", "save", self.snapshot)

    def restore(self):
        """With the same cluster and member ids. The proxy is cut off until reconnect()."""
        self.relay.cut()
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        tool = {cluster.OURS: lambda: cluster.GATEHOUSECTL, cluster.ETCD_34: lambda: cluster.oracle_bin() / "etcdctl",
                cluster.ETCD_37: lambda: cluster.oracle_go_bin() / "etcdutl"}[self.kind]()
        code, _, err = cluster.command(
            tool, "snapshot", "restore", self.snapshot, "--data-dir", self.member.data_dir, "--name=m0",
            f"--initial-cluster=m0={self.member.peer_url}", "--initial-cluster-token=gatehouse-test",
            f"--initial-advertise-peer-urls={self.member.peer_url}")
        self.assertEqual(code, 0, err)
        self.member.start()
        self.direct = self.client(self.member)

    def reconnect(self, call):
        """Returns the first response that `call` gets."""
        def attempt():
            try:
                return [call()]
            except grpc.RpcError:
                return None
        self.relay.mend()
        return wait_for(attempt, "the proxy to reach the member", PATIENCE_S)[0]

    def assert_compacted(self, watch):
        answer = watch.receive()
        self.assertTrue(answer.canceled)
        self.assertGreater(answer.compact_revision, 0)

    def assert_mirror_answers(self, proxy, client, value):
        def hit():
            before = self.metric(proxy, "cache_requests_total", result="hit")
            self.assertEqual(client.value("/k", serializable=True), value)
            return self.metric(proxy, "cache_requests_total", result="hit") > before
        wait_for(hit, "the mirror to answer again", PATIENCE_S)

    def enable_auth(self):
        ctl(self.member, "user", "add", "root:pw")
        ctl(self.member, "role", "add", "root")
        ctl(self.member, "user", "grant-role", "root", "root")
        ctl(self.member, "auth", "enable")

    def test_the_revision_goes_back(self):
        port = cluster.free_port()
        proxy = self.mirroring(f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local")
        client = self.client(proxy)
        client.put("/skydns/local/cluster/db", '{"host":"10.0.0.1"}')
        self.save()
        client.put("/skydns/local/cluster/db", '{"host":"10.0.0.2"}')
        for _ in range(30):
            client.put("/k", "lost")
        watch = client.watch()
        watch.create("/k")
        self.restore()
        self.reconnect(lambda: client.put("/k", "new"))
        self.assertEqual(client.value("/k", serializable=True), b"new")
        self.assertEqual(client.value("/k"), b"new")
        self.assert_compacted(watch)
        self.assert_mirror_answers(proxy, client, b"new")
        wait_for(lambda: socket.inet_aton("10.0.0.1") in dns_message.ask(port, dns_message.question("db.cluster.local")),
                 "DNS to follow", PATIENCE_S)

    def test_the_new_history_has_passed_the_mirror_and_differs_in_one_older_value(self):
        copies = self.scratch()
        proxy = self.mirroring(f"--mirror-dir={copies}")
        client = self.client(proxy)
        self.save()
        client.put("/k", "lost")
        client.put("/last", "same")
        proxy.stop()  # writes the copy
        proxy.start()
        wait_for(lambda: self.metric(proxy, "cache_serving") == 1, "the mirror to serve")
        client = self.client(proxy)
        watch = client.watch()
        watch.create("/k")
        self.restore()
        for key, value in (("/k", "anew"), ("/last", "same"), ("/more", "")):
            self.direct.put(key, value)
        self.assertEqual(self.reconnect(lambda: client.value("/k")), b"anew")
        self.assert_compacted(watch)
        self.assert_mirror_answers(proxy, client, b"anew")
        wait_for(lambda: cluster.command("grep", "-rq", "anew", copies)[0] == 0, "the copy on disk to be replaced", PATIENCE_S)

    def test_with_authentication(self):
        def sign_in():
            answer = client.call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="root", f2="pw"))
            client.metadata = [("token", etcd_grpc.one(answer.fields, 2).decode())]
        for _ in range(50):  # so that tokens have a higher log index than the restored cluster
            self.direct.put("/k", "saved")
        self.enable_auth()
        proxy = self.mirroring("--user=root:pw")
        client = self.client(proxy)
        sign_in()
        self.save("--user=root:pw")
        client.put("/k", "lost")
        self.assertEqual(client.value("/k"), b"lost")
        self.restore()
        ctl(self.member, "--user=root:pw", "put", "/k", "new")
        client.metadata = []
        self.reconnect(sign_in)
        self.assertEqual(client.value("/k"), b"new")
        self.assert_mirror_answers(proxy, client, b"new")

    def test_services_are_reconciled(self):
        def ports():
            return sorted(json.loads(pair.value)["port"] for pair in self.direct.range("/skydns/", "/skydns0").kvs)

        def add(name, port):
            self.assertEqual(try_post(proxy.port, "/local/services", {"name": name, "port": port, "check": "none"})[0], 200)
        proxy = self.proxy([self.relay.endpoint], "--services-ttl=60s")
        add("db", 1)
        add("web", 2)
        wait_for(lambda: ports() == [1, 2], "both records")
        self.save()
        add("db", 3)
        support.curl("-X", "PUT", f"{proxy.url}/local/services/web/drain")
        wait_for(lambda: ports() == [3], "the new port and the drain")
        self.restore()
        self.assertEqual(ports(), [1, 2])
        self.relay.mend()
        wait_for(lambda: ports() == [3], "the records to match the declarations", PATIENCE_S)

    def test_the_copy_on_disk_is_deleted_when_authentication_is_enabled(self):
        copies = self.scratch()
        self.direct.put("/k", "secret")
        proxy = self.mirroring("--user=root:pw", f"--mirror-dir={copies}")
        wait_for(lambda: list(copies.glob("*.mirror")), "the copy")
        self.enable_auth()
        wait_for(lambda: not list(copies.glob("*.mirror")), "the copy to be deleted", PATIENCE_S)
        self.member.kill()
        proxy.stop()
        proxy.start()
        self.assert_logs(proxy, "mirror is not fed")
        with self.assertRaises(grpc.RpcError):
            self.client(proxy).value("/k", serializable=True, timeout_s=2)


class AutomaticRestores(Restores):
    """etcd 3.4.23 gets no automatic mirrors."""

    def test_watchers_of_an_automatic_mirror_get_no_key_of_a_cluster_with_authentication(self):
        self.enable_auth()
        self.save("--user=root:pw")
        ctl(self.member, "--user=root:pw", "auth", "disable")
        for number in range(4):  # the delay of a comparison grows with the size
            self.direct.put(f"/k/{number}", "v" * 1_000_000)
        proxy = self.proxy([self.relay.endpoint], "--user=root:pw")
        attract(self.client(proxy), "/k/", "/k0")
        watches = [self.client(proxy).watch() for _ in range(2)]
        for watch in watches:
            watch.create("/k/", "/k0")
        wait_for(lambda: self.metric(proxy, "watchers", source="mirror") == 2, "the watchers to move")
        self.restore()
        for _ in range(6):
            ctl(self.member, "--user=root:pw", "put", "/k/0", "secret")
        self.relay.mend()
        for watch in watches:
            answer = watch.receive(PATIENCE_S)
            self.assertTrue(answer is None or (answer.canceled and not answer.events))


class Ours(AutomaticRestores, Case):
    kind = cluster.OURS


class Etcd34(Restores, Case):
    kind = cluster.ETCD_34


@needs_go
class Etcd37(AutomaticRestores, Case):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
