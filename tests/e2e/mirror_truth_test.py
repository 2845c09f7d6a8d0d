#!/usr/bin/env tests/python
"""What a mirror must not show: what was there before a write that this proxy has answered, and what a compaction made
elsewhere took away.    mirror_truth_test.py [--proxy PROGRAM] [TEST]"""


import grpc

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for

COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def txn_put(key, value):
    """A TxnRequest that puts within a transaction of its own."""
    put = etcd_grpc.message(f2=etcd_grpc.message(f1=key, f2=value))
    return etcd_grpc.message(f2=etcd_grpc.message(f4=etcd_grpc.message(f2=put)))


class MirrorTruth(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster.EtcdCluster(1, support.WORK / "ours", kind=cluster.OURS).start()
        cls.addClassCleanup(cls.cluster.stop)
        cls.member = etcd_grpc.Client(cls.cluster.endpoints[0])

    def mirrored(self, *flags):
        proxy = self.proxy(self.cluster.endpoints, "--mirror=/m/", *flags)
        wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_serving") == 1, "the mirror")
        return proxy

    def test_who_writes_here_and_reads_here_sees_it_on_any_connection(self):
        proxy = self.mirrored()
        writer = etcd_grpc.Client(proxy.endpoint)
        readers = [etcd_grpc.Client(proxy.endpoint) for _ in range(4)]
        for i in range(300):
            value = str(i)
            if i % 3 == 0:
                writer.put("/m/k", value)
            elif i % 3 == 1:
                writer.call("/etcdserverpb.KV/Txn", txn_put("/m/k", value))
            else:
                writer.put("/m/k", value, lease=writer.grant(600))
            self.assertEqual(readers[i % 4].value("/m/k", serializable=True), value.encode())
            if i % 10 == 0:
                writer.delete("/m/", "/m0")
                self.assertIsNone(readers[i % 4].value("/m/k", serializable=True))
        lease = writer.grant(600)
        writer.put("/m/leased", "x", lease=lease)
        writer.call("/etcdserverpb.Lease/LeaseRevoke", etcd_grpc.message(f1=lease))
        self.assertIsNone(readers[0].value("/m/leased", serializable=True))

    def test_writes_elsewhere_hold_up_nobody(self):
        """The mirror need not have what does not concern it."""
        proxy = self.mirrored()
        writer, reader = etcd_grpc.Client(proxy.endpoint), etcd_grpc.Client(proxy.endpoint)
        waited = support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_requests_total", result="stale_wait")
        for i in range(50):
            writer.put("/elsewhere", str(i))
            reader.range("/m/", "/m0", serializable=True)
        now = support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_requests_total", result="stale_wait")
        self.assertEqual(now, waited)

    def test_a_compaction_made_at_a_member(self):
        proxy = self.mirrored()
        client = etcd_grpc.Client(proxy.endpoint)
        revisions = [self.member.put("/m/history", str(i)).revision for i in range(4)]
        self.assertEqual(client.value("/m/history", revision=revisions[0]), b"0")
        self.member.compact(revisions[2])
        for revision in revisions[:2]:
            with self.assertRaises(grpc.RpcError) as refused:
                client.range("/m/history", revision=revision)
            self.assertEqual(refused.exception.code(), grpc.StatusCode.OUT_OF_RANGE)
            self.assertEqual(refused.exception.details(), COMPACTED)
            watch = client.watch()
            answer = watch.create("/m/history", start=revision)
            while not answer.canceled:
                self.assertEqual(answer.events, [])
                answer = watch.receive()
            self.assertEqual(answer.compact_revision, revisions[2])
        self.assertEqual(client.value("/m/history", revision=revisions[2]), b"2")
        watch = client.watch()
        watch.create("/m/history", start=revisions[2])
        self.assertEqual([kv.value for _, kv, _ in watch.events(2)], [b"2", b"3"])

        with self.subTest("serializable reads follow within the mirror's next look"):
            def refused_here():
                try:
                    client.range("/m/history", revision=revisions[1], serializable=True)
                except grpc.RpcError as error:
                    return error.details() == COMPACTED
                return False
            wait_for(refused_here, "the mirror to know of it", 10)
            self.assertEqual(client.value("/m/history", revision=revisions[3], serializable=True), b"3")


if __name__ == "__main__":
    support.main()
