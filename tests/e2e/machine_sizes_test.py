#!/usr/bin/env tests/python
"""Servers on a large host, which large_host.cc imitates, and under a small RLIMIT_DATA.
    machine_sizes_test.py [--proxy PROGRAM] [TEST]"""

import concurrent.futures
import os
import random
import unittest.mock

from tests.e2e import support
from tests.e2e.auth_support import AuthCase, etcd_grpc
from tests.e2e.threads_test import loops
from tests.lib import cluster, seeds

LARGE_HOST = os.environ.get("GATEHOUSE_LARGE_HOST") or str(cluster.ROOT / "build/release/tests/liblarge_host.so")
ALLOCATOR_THREADS = os.environ.get("GATEHOUSE_ALLOCATOR_THREADS") or cluster.ROOT / "build/release/tests/allocator_threads"
MB = 1_000_000


class MachineSizes(AuthCase):
    def servers(self, **environment):
        with unittest.mock.patch.dict(os.environ, LD_PRELOAD=LARGE_HOST, **environment):
            member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--unsafe-no-fsync"], kind=cluster.OURS))[0]
            self.keep(member)
            return member, self.proxy([member.endpoint], "--mirror-by-use=false")

    def test_a_large_host_does_not_enlarge_the_heap(self):
        member, proxy = self.servers(MALLOC_CONF="dirty_decay_ms:0")  # instead of waiting ten seconds
        for server in (member, proxy):
            self.assertLess(cluster.memory(server, "RssAnon"), 11 * MB)  # as an empty etcd 3.7
        self.assertEqual(loops(member), 8)
        writer = self.client(member.endpoint)
        for i in range(20):
            writer.put(f"k{i}", bytes(100_000))
        for server in (member, proxy):
            lists = [self.client(server.endpoint).channel.unary_unary("/etcdserverpb.KV/Range") for _ in range(100)]
            for response in [method.future(etcd_grpc.message(f1="k", f2="l"), 60) for method in lists]:
                self.assertGreater(len(response.result()), 2 * MB)
            cluster.wait_for(lambda server=server: cluster.memory(server, "RssAnon") < 35 * MB, "the heap to shrink", 10)

    def test_a_thread_that_only_frees_memory_does_not_deadlock(self):
        for mib in (256, 511, 512):
            self.assertEqual(cluster.command("prlimit", f"--data={mib << 20}", ALLOCATOR_THREADS)[0], 0)

    def test_large_writes_fit_the_data_limit_that_a_member_asks_for(self):
        with cluster.data_limit(200 << 20):
            self.assertIn('"limit-mib":200,"needed-mib":256', self.servers()[0].log())
        self.check_large_writes(256)

    def test_large_writes_fit_the_smallest_data_limit_without_allocator_hooks(self):
        self.check_large_writes(512)

    def check_large_writes(self, limit_mib):
        with cluster.data_limit(limit_mib << 20):
            clients = [self.client(server.endpoint) for server in self.servers() * 8]
        sizes = random.Random(seeds.announce()).choices(range(300_000, 1_500_000), k=100)
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            list(pool.map(lambda i: clients[i % 16].put(f"k{i % 50}", bytes(sizes[i]), timeout_s=60), range(len(sizes))))
        # Thread stacks are smaller under the limit.
        txn = etcd_grpc.message(f2=etcd_grpc.message(f2=etcd_grpc.message(f1="deep", f2="v")))
        for _ in range(40):
            txn = etcd_grpc.message(f2=etcd_grpc.message(f4=txn))
        clients[1].call("/etcdserverpb.KV/Txn", txn)
        self.assertEqual(clients[0].value("deep"), b"v")


if __name__ == "__main__":
    support.main()
