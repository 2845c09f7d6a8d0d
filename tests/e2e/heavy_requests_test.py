#!/usr/bin/env tests/python
"""Requests that cost far more than their size, on servers with little memory.

    heavy_requests_test.py [--proxy PROGRAM] [TEST]
"""

import concurrent.futures
import contextlib
import gzip
import http.client
import json
import os
import resource

import grpc

from tests.e2e import h2, support
from tests.e2e.large_responses_test import LIST, MB, metric
from tests.e2e.small_servers import HEAP_BYTES, SmallServers
from tests.lib import cluster
from tests.lib.etcd_grpc import RANGE, TXN, WATCH, WatchAnswer, message

PUT = "/etcdserverpb.KV/Put"
SLOW_SYNC = os.environ.get("GATEHOUSE_SLOW_SYNC", cluster.ROOT / "build/release/bin/slow_sync")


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

    def put_many(self, prefix, thousands, **options):
        for k in range(thousands):
            self.kv.call(TXN, b"".join(nested(b"".join(put(f"{prefix}{k}-{i}-{j}", **options) for j in range(50))) for i in range(20)))

    def fetch_together(self, server, count, summary, *request):
        """The summaries of concurrent JSON responses. None stands for one that was visibly refused or canceled."""
        def fetch(_):
            with contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=120)) as connection:
                connection.request(*request)
                response = connection.getresponse()
                with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                    body = response.read()
                    if response.status == 200:
                        return summary(body)
                    self.assertRegex(body, b"retry later|the transfer was canceled")
                return None

        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return set(pool.map(fetch, range(count)))

    def test_v2_listings_take_turns(self):
        servers = self.servers([], "--enable-v2")
        self.put_many("/v2/d/", 60, f2="v" * 50)
        for server in servers:
            counts = self.fetch_together(server, 40, lambda body: body.count(b'"value"'), "GET", "/v2/keys/d?recursive=true")
            self.assertEqual(counts - {None}, {60_000})

    def test_lists_of_a_leases_keys_are_bounded(self):
        member, _ = self.servers([])
        self.put_many("k" * 400, 25, f3=(lease := self.kv.grant(600)))
        counts = self.fetch_together(member, 60, lambda body: len(json.loads(body)["keys"]), "POST", "/v3/lease/timetolive",
                                     json.dumps({"ID": str(lease), "keys": True}))
        self.assertEqual(counts - {None}, {25_000})

    def test_slow_reads_and_deleted_keys_do_not_hold_up_the_log(self):
        self.servers([])
        for i in range(50):
            self.kv.put(f"/k/{i}", bytes(MB))
        by_value = message(f2=message(f1=LIST + message(f3=1, f5=1, f6=4, f8=True)))
        sorts = self.kv.channel.unary_unary(TXN).future(put("sorting") + nested(by_value * 60) * 60, 120)
        support.wait_for(lambda: self.kv.range("s", "t").count == 1, "the transaction to be applied")
        self.kv.put("small", "v")
        self.assertTrue(sorts.cancel())

        self.put_many("d/", 100)
        delete = message(f2=message(f3=message(f1="d/", f2="d0")))
        self.kv.call(TXN, nested(nested(delete * 40) * 40) * 40)  # the member gives up after 7 s
        self.assertEqual(self.kv.range("d/", "d0").count, 0)

    def test_compressed_requests_are_counted(self):
        for server in self.servers([]):
            call, request = self.client(server.endpoint).channel.unary_unary(PUT), message(f1="k", f2=bytes(1_400_000))
            calls = [call.future(request, 120, compression=grpc.Compression.Gzip) for _ in range(500)]
            self.assertIn(grpc.StatusCode.OK, [call.code() for call in calls])

    def send_compressed_at_once(self, server, key):
        """500 puts of 1.4 MB that arrive in one turn of the server's event loop. Returns when all are answered."""
        request = gzip.compress(message(f1=key, f2=bytes(1_400_000)))
        with support.connect(int(server.endpoint.rpartition(":")[2]), 120) as sock:
            connection = h2.Connection(sock)
            connection.read_until(h2.SETTINGS)
            connection.send(b"".join(h2.grpc_request(2 * i + 1, PUT, request, gzipped=True) for i in range(500)))
            answered = 0
            while answered < 500:
                answered += connection.read_until(h2.HEADERS)[1] & h2.END_STREAM

    def test_compressed_requests_that_fail_at_once_are_counted(self):
        for server in self.servers([]):
            self.send_compressed_at_once(server, "")
            self.assertLess(cluster.memory(server, "VmHWM"), HEAP_BYTES)

    def test_compressed_requests_are_counted_on_a_slow_disk(self):
        member = self.small(self.start_member, SLOW_SYNC, "50000")
        self.send_compressed_at_once(member, "k")
        self.assertEqual(self.client(member.endpoint).range("k").count, 1)

    def test_a_burst_of_medium_lists_is_served(self):
        member, proxy = self.servers([1_000] * 200, proxy_flag="--mirror=/k/")
        support.wait_for(lambda: metric(proxy, "gatehouse_proxy_cache_serving"), "the mirror")
        for server in (member, proxy):
            call = self.client(server.endpoint).channel.unary_unary(RANGE)
            expected, calls = call(LIST, 120), [call.future(LIST, 120) for _ in range(1000)]
            self.assertTrue(all(each.result() == expected for each in calls))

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

    def test_operations_are_counted_before_they_are_decoded(self):
        member, proxy = self.servers([])
        get, empty = message(f2=[message(f1=[b""])]), message(f2=[b""])
        before = [cluster.memory(server, "VmHWM") for server in (member, proxy)]
        for txn in (get * 500_000, nested(get * 500_000), message(f1=[b""]) * 1_000_000):
            self.assert_refused(txn, "etcdserver: too many operations in txn request")
        self.assert_refused(nested(nested(nested(empty * 30) * 30) * 30) * 30, "too many operations for the member's memory")
        self.kv = self.client(proxy.endpoint)
        self.assert_refused(get * 350_000, "etcdserver: too many operations in txn request")
        for server, peak in zip((member, proxy), before):
            self.assertLess(cluster.memory(server, "VmHWM") - peak, 32 * MB)

        gets = nested(message(f2=message(f1=message(f1="a"))) * 64)
        self.kv.call(TXN, gets * 64)
        self.assert_refused(gets * 65, "etcdserver: too many operations in txn request")

    def test_a_namespace_is_added_to_one_operation_at_a_time(self):
        member, proxy = self.servers([], proxy_flag="--namespace=n/")
        self.kv, get = self.client(proxy.endpoint), message(f2=message(f1=message(f1="a")))
        before = cluster.memory(proxy, "VmHWM")
        for txn in (get * 160_000, nested(get * 160_000)):
            self.assert_refused(txn, "etcdserver: too many operations in txn request")
        self.assertLess(cluster.memory(proxy, "VmHWM") - before, 24 * MB)

        value = b"v" * 100_000
        self.kv.call(TXN, put("a", f2=value) + nested(put("b", f2=value) + nested(put("c", f2=value))))
        for key in ("n/a", "n/b", "n/c"):
            self.assertEqual(self.client(member.endpoint).value(key), value)

    def test_a_request_that_can_never_fit_is_not_told_to_retry(self):
        limit = f"--max-request-bytes={200 * MB}"
        with cluster.sized_for(HEAP_BYTES // 2):
            member = self.start_member(limit, "--max-txn-ops=1000000")
            proxy = self.proxy([member.endpoint], "--threads=2", limit, f"--max-send-bytes={200 * MB}")
        for server in (member, proxy):
            resource.prlimit(server.process.pid, resource.RLIMIT_DATA, resource.getrlimit(resource.RLIMIT_DATA))
            self.kv = self.client(server.endpoint)
            for size, compression in ((40, None), (80, None), (100, None), (100, grpc.Compression.Gzip)):
                with self.assertRaisesRegex(grpc.RpcError, "too large for this server's memory"):
                    self.kv.channel.unary_unary(PUT)(message(f1="k", f2=bytes(size * MB)), 120, compression=compression)
            self.assert_refused(put("k", f2=bytes(40 * MB)), "too large for this server's memory")
            self.assert_refused(message(f2=message(f1=message(f1="a"))) * 100_000, "too many operations for the member's memory")
        self.kv.put("k", bytes(20 * MB))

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
