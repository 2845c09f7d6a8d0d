#!/usr/bin/env tests/python
"""The proxy in front of etcd's gRPC proxy, of a member with few streams, and of no member at all."""

import re
import subprocess
import time

from tests.e2e import support
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import OURS, EtcdCluster, wait_for
from tests.lib.etcd_grpc import grpc, message
from tests.lib.etcd_rest import post, request
from tests.lib.go_cases import needs_go
from tests.lib.mirrors import attract


class Upstreams(support.Case):
    def client(self, server):
        client = etcd_grpc.Client(server.endpoint)
        self.addCleanup(client.close)
        return client

    def behind_etcds_proxy(self, *flags):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        # By default, it lists itself in place of the members.
        theirs = cluster.Proxy(members.endpoints, cluster.server_binary(cluster.ETCD_34), self.scratch(),
                               ["--advertise-client-url=127.0.0.1:23790"])
        self.keep(theirs)
        theirs.start()
        return self.proxy([theirs.endpoint], *flags)

    def test_watchers_get_their_own_events_through_etcds_proxy(self):
        client = self.client(self.behind_etcds_proxy())
        watch = client.watch()
        keys = {number: f"/{number}/key".encode() for number in range(20, 0, -1)}
        for number, key in keys.items():
            watch.stream.send(message(f1=message(f1=key, f7=number)))
        self.assertEqual([watch.receive().watch_id for _ in keys], list(keys))
        watch.cancel(7)
        self.assertEqual(watch.receive().watch_id, 7)
        client.put(keys.pop(7), "v")
        for number, key in keys.items():
            client.put(key, "v")
            response = watch.receive()
            self.assertEqual((response.watch_id, response.events[0][1].key), (number, key))

    def test_a_mirror_is_fed_through_etcds_proxy(self):
        proxy = self.behind_etcds_proxy("--mirror=*")
        client = self.client(proxy)
        attract(client, "k")
        watch = client.watch()
        self.assertTrue(watch.create("k").created)
        for number in range(20):
            revision = client.put("k", str(number)).revision
            self.assertEqual(watch.events(1)[0][1].mod_revision, revision)
        etcd_grpc.Client(proxy.upstream[0]).compact(revision)
        for number in range(20):  # for longer than events pass without a successful check
            time.sleep(0.2)
            revision = client.put("k", str(number)).revision
            self.assertEqual(watch.events(1)[0][1].mod_revision, revision)
        self.assertNotIn("a source of the mirror was replaced", proxy.log())

    def test_a_rest_renewal_passes_etcds_proxy(self):
        proxy = self.behind_etcds_proxy()
        lease = self.client(proxy).grant(60)
        self.assertEqual(post(proxy, "/v3/lease/keepalive", {"ID": str(lease)})["result"]["TTL"], "60")

    def test_streams_beyond_the_members_limit_leave_room_for_calls(self):
        members = self.enterContext(EtcdCluster(1, self.scratch(), ["--max-concurrent-streams=10"], kind=OURS))
        client = self.client(self.proxy(members.endpoints))
        watches = [client.watch() for _ in range(100)]
        for number, watch in enumerate(watches):
            self.assertTrue(watch.create(f"/{number}/key").created)
            client.put(f"/{number}/key", "v")
            self.assertEqual(len(watch.events(1)), 1)

    def test_the_wait_for_a_member_can_be_turned_off(self):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        waiting, failing = (self.proxy(members.endpoints, f"--outage-wait={wait}") for wait in ("1m", "0"))
        member = members.leader()
        member.kill()
        for proxy in (waiting, failing):
            self.assert_logs(proxy, "cannot connect to a member")
        with self.assertRaisesRegex(grpc.RpcError, "UNAVAILABLE"):
            self.client(failing).put("k", "v")
        command = [cluster.GATEHOUSECTL, "--endpoints", waiting.endpoint, "--command-timeout=1m", "put", "k", "v"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as put:
            wait_for(lambda: re.search(rb'"held_calls": ?1', request(waiting, "GET", "/debug/queues").data), "the put to wait")
            member.start()
            self.assertEqual(put.communicate()[0], "OK\n")

    def cut_off_proxy(self):
        proxy = self.proxy([f"127.0.0.1:{cluster.free_port()}"])
        self.assert_logs(proxy, "cannot connect to a member")
        return proxy

    def go_client(self):
        code, directory, err = cluster.command(cluster.ROOT / "tests/clients/build_go", timeout_s=200)
        if code == cluster.SKIPPED:
            self.skipTest("no Go for etcd's client")
        self.assertEqual(code, 0, err)
        return f"{directory.strip()}/go-client", "--put-and-get"

    def test_the_tools_leave_a_proxy_that_reaches_no_member(self):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        cut_off = self.cut_off_proxy().endpoint
        both = f"{cut_off},{self.proxy(members.endpoints).endpoint}"
        for program in (cluster.GATEHOUSECTL, None):
            for words in [("put", "k", "v"), ("get", "k")] * 8:
                code, _, err = cluster.try_ctl(both, *words, program=program)
                self.assertEqual(code, 0, err)
        self.assertEqual(post(members.leader(), "/v3/kv/range", {"key": "aw=="})["kvs"][0]["version"], "16")
        neither = f"{cut_off},{self.cut_off_proxy().endpoint}"
        for words in (("put", "k", "v"), ("get", "k")):
            self.assertIn("connection refused", cluster.try_ctl(neither, "--command-timeout=1s", *words, program=cluster.GATEHOUSECTL)[2])

    def test_a_lock_stays_held_beside_a_proxy_that_reaches_no_member(self):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        both = f"{self.cut_off_proxy().endpoint},{self.proxy(members.endpoints).endpoint}"
        etcdctl = cluster.oracle_bin() / "etcdctl"
        holders = [self.daemon(etcdctl, f"--endpoints={both}", "lock", "--ttl=4", f"lock{i}", name=f"holder{i}") for i in range(6)]
        wait_for(lambda: self.count_locks(members) == len(holders), "the locks")
        with self.assertRaises(subprocess.TimeoutExpired):
            holders[0].process.wait(6)
        self.assertEqual(self.count_locks(members), len(holders))

    def count_locks(self, members):
        return int(post(members.leader(), "/v3/kv/range", {"key": "bG9jaw==", "range_end": "bG9jbA=="}).get("count", 0))

    @needs_go
    def test_a_go_client_leaves_a_proxy_that_reaches_no_member(self):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        endpoints = f"{self.cut_off_proxy().endpoint},{self.proxy(members.endpoints).endpoint}"
        code, out, _ = cluster.command(*self.go_client(), endpoints, timeout_s=20)
        self.assertEqual(code, 0, out)

    @needs_go
    def test_a_go_client_with_one_proxy_waits_out_an_outage(self):
        members = self.enterContext(EtcdCluster(1, kind=OURS))
        proxy, member = self.proxy(members.endpoints), members.leader()
        member.kill()
        self.assert_logs(proxy, "cannot connect to a member")
        client = self.daemon(*self.go_client(), proxy.endpoint, name="client")
        with self.assertRaises(subprocess.TimeoutExpired):
            client.process.wait(6)  # its 100 attempts would last for 2.5 s if none were held
        member.start()
        self.assertEqual(client.process.wait(30), 0, client.log())


if __name__ == "__main__":
    support.main()
