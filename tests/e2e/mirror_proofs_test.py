#!/usr/bin/env tests/python
"""Mirrors in front of servers whose watches cannot be believed: etcd 3.4 with its known ways to lose events, etcd's gRPC proxy,
and a member whose volume is reverted.    mirror_proofs_test.py [--proxy PROGRAM] [TEST]"""

import concurrent.futures
import shutil
import threading
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for
from tests.lib.go_cases import needs_go
from tests.lib.relay import Relay

REPAIR_S = 90


def count(proxy, name, **labels):
    return support.total(support.metrics(proxy.port), f"gatehouse_proxy_{name}", **labels)


def listed(client, **more):
    return {pair.key: pair.value for pair in client.range("/m/", "/m0", **more).kvs}


class Mirrored(Case):
    def start_member(self, kind):
        members = cluster.EtcdCluster(1, self.scratch(), kind=kind).start()
        self.addCleanup(members.stop)
        self.member, self.direct = members[0], etcd_grpc.Client(members.endpoint)
        for number in range(5):
            self.direct.put(f"/m/{number}", "first")

    def start_proxy(self, endpoint):
        self.front = self.proxy([endpoint], "--mirror=/m/")
        wait_for(lambda: count(self.front, "cache_serving") == 1 == count(self.front, "upstream_watches"), "the mirror")
        self.client = etcd_grpc.Client(self.front.endpoint)

    def await_right_from_memory(self):
        def right():
            hits = count(self.front, "cache_requests_total", result="hit")
            return listed(self.client, serializable=True) == listed(self.direct) and \
                count(self.front, "cache_requests_total", result="hit") > hits
        wait_for(right, "the mirror to be right", REPAIR_S)


class OldEtcd(Mirrored):
    def setUp(self):
        super().setUp()
        self.start_member(cluster.ETCD_34)
        self.relay = Relay(self.member.endpoint)
        self.addCleanup(self.relay.close)
        self.start_proxy(self.relay.endpoint)

    def watch_at_a_negative_revision(self):
        """Until the test ends, every watcher that is catching up skips its events (etcd-io/etcd#20693)."""
        stopped = threading.Event()

        def repeat():
            watch = self.direct.watch()
            while not stopped.wait(0.005):
                watch.stream.send(etcd_grpc.message(f1=etcd_grpc.message(f1="/other", f3=-1)))
        thread = threading.Thread(target=repeat)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stopped.set)

    def lose_events(self):
        self.relay.cut()
        self.watch_at_a_negative_revision()
        self.direct.delete("/m/1")
        self.direct.put("/m/2", "second")
        self.relay.mend()

    def test_events_that_a_catch_up_skips_are_noticed_without_a_reader(self):
        self.lose_events()
        wait_for(lambda: count(self.front, "cache_lost_events_total") == 1, "the proof", REPAIR_S)
        self.assert_logs(self.front, "a member's watch has lost an event")
        self.await_right_from_memory()

    def test_default_reads_are_right_meanwhile(self):
        self.lose_events()
        wait_for(lambda: count(self.front, "cache_comparisons_total") == 1 == count(self.front, "upstream_watches"), "the new watch")
        served = count(self.front, "cache_requests_total", result="stale_wait")

        def served_from_the_mirror():
            self.assertEqual(listed(self.client), listed(self.direct))
            self.assertIsNone(self.client.value("/m/1"))
            self.assertEqual(self.client.value("/m/2"), b"second")
            return count(self.front, "cache_requests_total", result="stale_wait") > served + 20
        wait_for(served_from_the_mirror, "proven reads")

    def test_a_compaction_at_the_revision_of_a_deletion(self):
        """etcd-io/etcd#18089. The connection stays, so nothing else makes the proxy compare its keys."""
        other = Relay(self.member.endpoint)
        self.addCleanup(other.close)
        self.front.kill()
        self.front = self.proxy([self.relay.endpoint, other.endpoint], "--mirror=/m/", f"--preferred-endpoints={self.relay.endpoint}")
        wait_for(lambda: count(self.front, "upstream_watches") == 1, "the mirror")
        self.client = etcd_grpc.Client(self.front.endpoint)
        self.front.pause()
        self.relay.cut()
        self.direct.call("/etcdserverpb.KV/Compact", etcd_grpc.message(f1=self.direct.delete("/m/1").revision, f2=True))
        self.front.resume()
        self.assertIsNone(self.client.value("/m/1"))
        self.await_right_from_memory()

    def test_a_slow_watch_across_a_compaction(self):
        """etcd-io/etcd#17529"""
        self.front.pause()
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda number: self.direct.put(f"/m/{number % 50}", f"{number:4000}"), range(2000)))
        self.direct.delete("/m/1")
        self.direct.call("/etcdserverpb.KV/Compact", etcd_grpc.message(f1=self.direct.put("/m/2", "last").revision, f2=True))
        self.front.resume()
        self.direct.put("/m/3", "after the compaction")

        def same():
            self.assertEqual(listed(self.client), listed(self.direct))
            return listed(etcd_grpc.Client(self.front.endpoint), serializable=True) == listed(self.direct)
        wait_for(same, "serializable reads to be right", REPAIR_S)
        self.await_right_from_memory()

    def test_a_repeated_list_costs_what_has_changed_with_default_flags(self):
        for number in range(300):
            self.direct.put(f"/m/{number}", "v" * 150)
        client = etcd_grpc.Client(self.proxy([self.member.endpoint]).endpoint)
        self.front.kill()
        expected = listed(self.direct)

        def sent():
            return support.total(support.metrics(self.member.health_port, "/metrics"), "etcd_network_client_grpc_sent_bytes_total")
        before = sent()
        for number in range(60):
            self.direct.put(f"/m/{number}", "changed")
            expected[f"/m/{number}".encode()] = b"changed"
            self.assertEqual(listed(client), expected)
            time.sleep(0.05)  # an application that lists at once would outrun the first load
        self.assertLess(sent() - before, 60 * 45_000 / 8)


class OtherServers(Mirrored):
    def test_a_reverted_volume_with_new_writes(self):
        self.start_member(cluster.OURS)
        relay = Relay(self.member.endpoint)
        self.addCleanup(relay.close)
        self.start_proxy(relay.endpoint)
        # This event follows the member's history ID, which the proxy asks for right after the list.
        self.direct.put("/m/0", "second")
        self.await_right_from_memory()
        copy = self.scratch() / "copy"

        def restart_and_write(value, revert):
            relay.cut()
            self.member.stop()
            if revert:
                shutil.rmtree(self.member.data_dir)
                shutil.copytree(copy, self.member.data_dir)
            else:
                shutil.copytree(self.member.data_dir, copy)
            self.member.start()
            self.direct = etcd_grpc.Client(self.member.endpoint)
            self.direct.put("/m/1", value)
            relay.mend()
            self.assertEqual(self.client.value("/m/1"), value.encode())
            self.await_right_from_memory()

        restart_and_write("undone", revert=False)
        self.assertEqual(count(self.front, "cache_comparisons_total"), 0, "an ordinary restart lists nothing")
        restart_and_write("kept", revert=True)  # the same key, at the same revision
        self.assertEqual(self.client.value("/m/1"), b"kept")

    @needs_go
    def test_etcds_grpc_proxy_holds_up_no_read(self):
        self.start_member(cluster.ETCD_37)
        between = f"127.0.0.1:{cluster.free_port()}"
        self.daemon(cluster.server_binary(cluster.ETCD_37), "grpc-proxy", "start", f"--endpoints={self.member.endpoint}",
                    f"--listen-addr={between}", f"--data-dir={self.scratch()}", name="etcd-proxy")
        self.start_proxy(between)
        for number in range(20):
            self.client.put("/elsewhere", str(number))
            for serializable in (False, True):
                # A read that waited for a progress notification would take three seconds.
                self.assertEqual(self.client.value("/m/1", serializable=serializable, timeout_s=2.5), b"first")
        self.assertGreaterEqual(count(self.front, "cache_forwarded_total", reason="old"), 19, "it could hide a restore")


if __name__ == "__main__":
    support.main()
