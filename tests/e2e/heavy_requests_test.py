#!/usr/bin/env python3
"""Requests that cost far more than their size, on servers with little memory.

    heavy_requests_test.py [--proxy PROGRAM] [TEST]
"""

import concurrent.futures

import grpc
from large_responses_test import LIST, MB
from small_servers import HEAP_BYTES, SmallServers

import support

import cluster
from etcd_grpc import TXN, WATCH, WatchAnswer, message

PUT = "/etcdserverpb.KV/Put"


def put(key, **options):
    return message(f2=message(f2=message(f1=key, **options)))


def nested(txn):
    return message(f2=message(f4=txn))


class HeavyRequests(SmallServers):
    def assert_refused(self, txn, text):
        revision = self.kv.range("a", "b").revision
        with self.assertRaisesRegex(grpc.RpcError, text):
            self.kv.call(TXN, txn)
        self.assertEqual(self.kv.range("a", "b").revision, revision)

    def test_a_put_cannot_keep_what_the_transaction_has_deleted(self):
        self.servers([1, 1])
        delete = message(f2=message(f3=message(f1="/k/00001", f2=b"\0")))
        for option in ({"f5": True}, {"f6": True}):
            keep = put("/k/00001", **option)
            for txn in (delete + keep, nested(delete) + keep, delete + nested(keep)):
                self.assert_refused(txn, "duplicate key")
        self.kv.call(TXN, keep + delete + put("/k/00000", f5=True))

    def test_the_work_of_a_transaction_is_bounded(self):
        self.servers([MB] * 64)
        self.assert_refused(b"".join(put(key, f5=True) for key, _ in self.data), "ignore_value")
        self.kv.call(TXN, b"".join(put(key, f5=True) for key, _ in self.data[:32]))

        self.kv.call(TXN, b"".join(nested(b"".join(put(f"c/{i}/{j}") for j in range(50))) for i in range(50)))
        compares = nested(message(f1=message(f1=1, f3="c/", f64="c0")) * 60)
        self.assert_refused(put("a") + compares * 60, "compares more than")
        self.kv.call(TXN, put("a") + compares * 4)

        gets = nested(nested(message(f2=message(f1=message(f1="a"))) * 30) * 30) * 30
        self.assert_refused(nested(gets) * 5, "too many operations")
        calls = [self.kv.channel.unary_unary(TXN).future(gets, 120) for _ in range(40)]
        self.assertLessEqual({call.code() for call in calls}, {grpc.StatusCode.OK, grpc.StatusCode.RESOURCE_EXHAUSTED})

    def test_abandoned_writes_do_not_pile_up_without_a_quorum(self):
        with cluster.sized_for(HEAP_BYTES):
            members = self.enterContext(cluster.EtcdCluster(2, self.scratch(), ["--threads=2"], kind=cluster.OURS)).members
        members[1].kill()
        call = self.client(members[0].endpoint).channel.unary_unary(PUT)
        request = message(f1="k", f2=bytes(MB))
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            self.assertNotIn(grpc.StatusCode.OK, list(pool.map(lambda _: call.future(request, 0.2).code(), range(500))))
        self.assertLess(cluster.memory(members[0], "VmHWM"), HEAP_BYTES / 2)

    def test_watchers_are_bounded_across_streams(self):
        for server in self.servers([])[::-1]:
            client, reasons = self.client(server.endpoint), set()
            streams = [client.channel.stream_stream(WATCH)(message(f1=message(f1=b"%d" % i * 50_000)) for i in range(100, 500))
                       for _ in range(4)]
            for stream in streams:
                reasons |= {WatchAnswer(next(stream)).reason for _ in range(400)}
            self.assertRegex(str(reasons), "too many watchers for this server's memory")
            client.put("small", "v")
            for stream in streams:
                stream.cancel()

    def test_watchers_of_one_large_revision_take_turns(self):
        member, _ = self.servers([100_000] * 500)
        creates = [message(f1=LIST + message(f2=self.data[-1 - i][0], f6=True, f8=i % 2)) for i in range(8)]
        streams = [self.client(member.endpoint).channel.stream_stream(WATCH)(iter([create]), 120) for create in creates]
        for stream in streams:
            next(stream)
        self.kv.delete("/k/", "/k0")

        def read(i):
            events = 0
            while events < 499 - i:
                events += len(WatchAnswer(next(streams[i])).events)
            return events

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(pool.map(read, range(8))), [499 - i for i in range(8)])


if __name__ == "__main__":
    support.main()
