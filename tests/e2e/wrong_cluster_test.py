#!/usr/bin/env tests/python
"""A proxy whose endpoints come to lead to another cluster. Relays stand in for the addresses.
wrong_cluster_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import ctl, wait_for
from tests.lib.etcd_rest import Rest, b64, try_post
from tests.lib.go_cases import needs_go
from tests.lib.relay import Relay


class Address(Relay):
    def redirect(self, endpoint: str) -> None:
        """New connections lead to `endpoint`."""
        self._server = endpoint.rsplit(":", 1)

    def connections(self) -> int:
        """Including those that have ended."""
        return len(self._sockets) // 2

    def cut_one(self) -> None:
        self._sockets[0].shutdown(socket.SHUT_RDWR)


class Ours(Case):
    kind = cluster.OURS

    def setUp(self) -> None:
        super().setUp()
        self.own = self.member()
        self.other = self.member()
        self.addresses = [self.enterContext(Address(self.own.endpoint)) for _ in range(3)]

    def member(self) -> cluster.Member:
        flags = ["--heartbeat-interval=20", "--election-timeout=200", "--bcrypt-cost=4"]
        try:
            member: cluster.Member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), flags, kind=self.kind)).members[0]
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        return member

    def restore_other(self, source: cluster.Member, by_etcd: bool) -> None:
        snapshot = self.scratch() / "snapshot.db"
        tool = cluster.oracle_bin() / "etcdctl" if by_etcd else pathlib.Path(cluster.GATEHOUSECTL)
        self.assertEqual(cluster.command(tool, "--endpoints", source.endpoint, "snapshot", "save", snapshot)[0], 0)
        self.other.kill()
        shutil.rmtree(self.other.data_dir)
        if self.kind == cluster.ETCD_37:
            tool = cluster.oracle_go_bin() / "etcdutl"
        # etcdctl 3.4 leaves the former members in the database, where Gatehouse reads them, so the IDs must not change.
        peer_url = (source if self.kind == cluster.OURS else self.other).peer_url
        code, _, err = cluster.command(
            tool, "snapshot", "restore", snapshot, "--data-dir", self.other.data_dir, "--name=m0",
            f"--initial-cluster=m0={peer_url}", f"--initial-advertise-peer-urls={peer_url}",
            "--initial-cluster-token=gatehouse-test")
        self.assertEqual(code, 0, err)
        self.other.start()

    def start_proxy(self, *flags: str) -> None:
        self.front = self.reloadable_proxy([each.endpoint for each in self.addresses], "--threads=2", *flags)
        wait_for(lambda: support.total(support.metrics(self.front.port), "gatehouse_proxy_upstream_healthy") == 3,
                 "all endpoints")
        time.sleep(1)  # the metric covers only one of the threads

    def lead_to(self, *members: cluster.Member) -> None:
        """The first addresses lead to these members, and the rest nowhere."""
        for address in self.addresses:
            address.cut()
        for address, member in zip(self.addresses, members, strict=False):
            address.redirect(member.endpoint)
            address.mend()

    def writes(self, key: str) -> bool:
        return bool(support.put(self.front.port, key, "")[0] == 200)

    def assert_other_is_refused(self) -> None:
        def refused() -> bool:
            status, answer = support.put(self.front.port, "stray", "")
            self.assertEqual(status, 503, answer)
            self.assertEqual(support.get(self.front.port, "stray")[0], 503)
            return "different histories" in answer["message"]
        for _ in range(10):
            wait_for(refused, "the proxy to name the cause")
        self.assertRegex(self.assert_logs(self.front, "another history"),
                         rf"({'|'.join(each.endpoint for each in self.addresses)}).*it has .*this proxy uses")

    def assert_other_is_followed_with_new_endpoints(self) -> None:
        self.assert_other_is_refused()
        self.front.process.send_signal(signal.SIGHUP)
        self.assert_other_is_refused()
        self.assertEqual(cluster.http_get(self.front.port, "/readyz")[0], 503)
        self.assertEqual(ctl(self.other, "get", "stray"), "")
        self.front.edit_endpoints()
        wait_for(lambda: self.writes("after"), "the proxy to follow")
        self.assertIn("after", ctl(self.other, "get", "after"))
        self.assert_logs(self.front, "restored, forced or replaced")

    def test_a_once_restored_cluster_takes_an_address(self) -> None:
        self.restore_other(self.other, by_etcd=self.kind != cluster.OURS)
        ctl(self.own, "put", "/mirrored", "own")
        self.start_proxy("--mirror=/")
        wait_for(lambda: support.total(support.metrics(self.front.port), "gatehouse_proxy_cache_serving") == 1, "the mirror")
        self.lead_to(self.other)
        self.assert_other_is_refused()
        _, answer = try_post(self.front.port, "/v3/kv/range", {"key": b64("/mirrored"), "serializable": True})
        self.assertEqual(answer["kvs"][0]["value"], b64("own"))
        self.addresses[0].redirect(self.own.endpoint)  # open connections still lead to the other cluster
        wait_for(lambda: self.writes("back"), "the proxy to return")
        self.assertEqual(ctl(self.other, "get", "", "--prefix"), "")

    def test_a_load_balancer_sends_new_connections_to_another_cluster(self) -> None:
        balancer = self.addresses[0]
        self.front = self.reloadable_proxy([balancer.endpoint], "--threads=2")
        wait_for(lambda: balancer.connections() == 2, "both threads to connect")
        clients = [self.enterContext(contextlib.closing(Rest(self.front))) for _ in range(4)]  # on both threads

        def served() -> int:
            return sum(client.request("POST", "/v3/kv/put", {"key": b64("k")}).status == 200 for client in clients)
        wait_for(lambda: served() == len(clients), "both threads to serve")
        balancer.redirect(self.other.endpoint)
        balancer.cut_one()
        self.assert_logs(self.front, "leads to several clusters")
        wait_for(lambda: balancer.connections() > 8, "many connections to reach the other cluster")
        self.assertIn(served(), range(1, len(clients)))
        self.assertEqual(ctl(self.other, "get", "", "--prefix"), "")
        self.own.kill()
        self.assert_other_is_followed_with_new_endpoints()

    def test_a_load_balancers_other_cluster_is_followed_after_an_upgrade_but_not_a_log_rotation(self) -> None:
        balancer = self.addresses[0]
        log = self.scratch() / "proxy.log"
        self.front = self.proxy([balancer.endpoint], f"--log-outputs=stderr,{log}")
        wait_for(lambda: self.writes("before"), "the proxy to serve")
        self.lead_to(self.other)
        self.assert_other_is_refused()
        self.assertRegex(support.put(self.front.port, "stray", "")[1]["message"], r"[0-9a-f]{16}.*[0-9a-f]{16}.*restart")

        log.unlink()
        self.front.process.send_signal(signal.SIGHUP)
        wait_for(lambda: log.exists() and "there is no --config-file" in log.read_text(), "the log to be rotated")
        self.assert_other_is_refused()
        self.lead_to(self.own)
        wait_for(lambda: self.writes("back"), "the proxy to return")
        self.assertEqual(ctl(self.other, "get", "", "--prefix"), "")

        self.lead_to(self.other)
        self.assert_other_is_refused()
        code, out, err = cluster.command(support.PROXY, "upgrade", self.front.process.pid)
        self.assertEqual(code, 0, err)
        self.addCleanup(os.kill, int(out.split()[1]), signal.SIGKILL)
        self.front.process.wait(30)
        wait_for(lambda: self.writes("after"), "the new process to follow")
        self.assertIn("after", ctl(self.other, "get", "after"))

    def test_auto_sync_does_not_list_the_other_cluster(self) -> None:
        self.own.stop()
        self.own.argv.append("--advertise-client-urls=" + ",".join(f"http://{each.endpoint}" for each in self.addresses))
        self.own.start()
        self.restore_other(self.other, by_etcd=self.kind != cluster.OURS)
        self.start_proxy("--endpoints-auto-sync-interval=200ms")
        self.lead_to(self.other)
        self.assert_other_is_refused()
        self.assert_logs(self.front, "cannot refresh the endpoints")
        self.lead_to(self.own)
        wait_for(lambda: self.writes("back"), "the proxy to return")
        self.assertEqual(ctl(self.other, "get", "", "--prefix"), "")

    def test_clusters_are_distinguished_without_credentials(self) -> None:
        for member in self.own, self.other:
            ctl(member, "user", "add", "root:pw")
            ctl(member, "role", "add", "root")
            ctl(member, "user", "grant-role", "root", "root")
            ctl(member, "auth", "enable")
        self.start_proxy()
        self.lead_to(self.other)
        self.assert_other_is_refused()
        self.addresses[0].redirect(self.own.endpoint)
        login = {"name": "root", "password": "pw"}
        wait_for(lambda: try_post(self.front.port, "/v3/auth/authenticate", login)[0] == 200, "the proxy to return")

    def test_a_restore_by_etcd_is_followed_without_one_endpoint(self) -> None:
        self.start_proxy()
        self.restore_other(self.own, by_etcd=True)
        time.sleep(1)  # a Gatehouse member gives the restored data a history
        self.lead_to(self.other, self.other)
        if self.kind != cluster.OURS:  # restored with another peer URL, and therefore another cluster ID
            self.assert_other_is_followed_with_new_endpoints()
        wait_for(lambda: self.writes("restored"), "the proxy to follow")
        self.assertIn("restored", ctl(self.other, "get", "restored"))

    def test_a_replaced_cluster_is_followed_only_with_new_endpoints(self) -> None:
        self.start_proxy()
        self.lead_to(self.other, self.other, self.other)
        self.assert_other_is_followed_with_new_endpoints()


class Etcd34(Ours):
    kind = cluster.ETCD_34


@needs_go
class Etcd37(Ours):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
