#!/usr/bin/env tests/python
"""KV.RangeStream out of a mirror, before members of 3.4, which have no such RPC."""

import sys

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for

import grpc

from tests.lib import etcd_grpc

from tests.lib.etcd_grpc import Answer, message, one

KEYS = 2000
VALUE = b"v" * 20_000


class RangeStream(Case):
    @classmethod
    def setUpClass(cls):
        cls.members = cluster.EtcdCluster(1, support.WORK / "members").start()
        cls.addClassCleanup(cls.members.stop)
        cls.member = etcd_grpc.Client(cls.members.endpoints[0])
        cls.addClassCleanup(cls.member.close)

    def mirrored(self, mirror):
        proxy = self.proxy(self.members.endpoints, f"--mirror={mirror}")
        wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_serving") > 0, "the mirror")
        client = etcd_grpc.Client(proxy.endpoint)
        self.addCleanup(client.close)
        return proxy, client

    @staticmethod
    def stream(client, **request):
        """The RangeResponses as they come."""
        for answer in client.channel.unary_stream("/etcdserverpb.KV/RangeStream")(message(**request), timeout=60):
            yield Answer(one(etcd_grpc.fields(answer), 1))

    def test_every_range_is_streamed(self):
        revision = 0
        for key in ("a/1", "a/2", "b/1"):
            revision = self.member.put(key, "v").revision
        # In front of etcd 3.4.23, a mirror leaves linearizable reads to the member.
        for mirror in ("*", "a/"):
            _, client = self.mirrored(mirror)
            for serializable in (False, True):
                for prefix, count in (("a/", 2), ("b/", 1)):
                    with self.subTest(mirror=mirror, serializable=serializable, prefix=prefix):
                        answers = list(self.stream(client, f1=prefix, f2=prefix[0] + "0", f7=serializable))
                        self.assertEqual([kv.value for answer in answers for kv in answer.kvs], [b"v"] * count)
                        self.assertEqual((answers[-1].count, answers[-1].more), (count, False))
                        self.assertGreaterEqual(answers[-1].revision, revision)
            with self.assertRaises(grpc.RpcError) as refused:
                list(self.stream(client, f1="a/", f2="a0", f5=2))
            self.assertEqual(refused.exception.code(), grpc.StatusCode.UNIMPLEMENTED)

    def test_sorted_as_etcdctl_asks(self):
        """`get --stream --sort-by=CREATE`: a target without an order."""
        for key in ("t/3", "t/1", "t/2"):
            self.member.put(key, "v")
        _, through_mirror = self.mirrored("*")
        ours = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS)
        self.addCleanup(ours.stop)
        at_member = etcd_grpc.Client(ours.start().endpoints[0])
        self.addCleanup(at_member.close)
        many = [f"t/{(7 * i) % 5000:04}".encode() for i in range(5000)]
        for key in many:
            at_member.put(key, VALUE[:200])
        for client, expected in ((through_mirror, [b"t/3", b"t/1", b"t/2"]), (at_member, many)):
            answers = list(self.stream(client, f1="t/", f2="t0", f6=2, f7=True))
            self.assertEqual([kv.key for answer in answers for kv in answer.kvs], expected)
            self.assertEqual((answers[-1].count, answers[-1].more), (len(expected), False))
            self.assertGreater(answers[-1].revision, 0)

    def test_slow_clients_get_one_revision_and_cost_little(self):
        for i in range(KEYS):
            self.member.put(f"s/{i:05}", VALUE)
        proxy, client = self.mirrored("*")
        before = cluster.memory(proxy)
        streams = [self.stream(client, f1="s/", f2="s0", f7=True) for _ in range(40)]
        first = [next(stream) for stream in streams]
        # What they have not read is gone from the cluster and from its history.
        deleted = self.member.delete("s/", "s0").revision
        self.member.compact(deleted)
        wait_for(lambda: client.range("s/", "s0", serializable=True).count == 0, "the mirror to follow")
        growth = cluster.memory(proxy) - before
        self.assertLess(growth, KEYS * len(VALUE), "40 times the range would be forty times that")
        for answer, rest in zip(first, streams):
            answers = [answer, *rest]
            self.assertGreater(len(answers), 10)
            self.assertEqual([answer.revision for answer in answers], [0] * (len(answers) - 1) + [deleted - 1])
            self.assertEqual([kv.key for answer in answers for kv in answer.kvs], [b"s/%05d" % i for i in range(KEYS)])
            self.assertEqual(answers[-1].count, KEYS)


if __name__ == "__main__":
    support.main()
