#!/usr/bin/env tests/python
"""What one client's reads can cost a member and its other clients: memory, database space and threads.

    greedy_readers_test.py [--proxy PROGRAM] [TEST]
"""

import functools
import hashlib
import random
import struct
import time

import grpc

from tests.e2e import h2, support
from tests.e2e.auth_support import AuthCase
from tests.e2e.large_responses_test import LIST, LIST_IN_TXN, MB, RANGE_STREAM, PausedCall, metric, pairs, port_of, range_in
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import RANGE, TXN, Answer, Kv, fields, message, one
from tests.lib.etcd_rest import try_post

SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot"
WATCH = "/etcdserverpb.Watch/Watch"


def put(key, value):
    return message(f2=message(f2=message(f1=key, f2=value, f4=True)))


def operations(txn):
    """The fields of each operation's response."""
    return [fields(body) for op in txn[3] for (body,) in fields(op).values()]


def messages_of(call):
    """Resumes a paused stream and yields its messages."""
    for stream in (0, 1):
        call.connection.send(h2.frame(h2.WINDOW_UPDATE, 0, stream, struct.pack(">I", 1 << 30)))
    body = bytearray()
    while (frame := call.connection.read())[0] != h2.HEADERS:
        body += frame[3] if frame[0] == h2.DATA else b""
        while len(body) >= (end := 5 + int.from_bytes(body[1:5], "big")):
            yield fields(bytes(body[5:end]))
            del body[:end]


class GreedyReaders(AuthCase):
    def start_members(self, sizes, *flags, count=1):
        members = cluster.EtcdCluster(count, self.scratch(), flags, kind=cluster.OURS).start().members
        for member in members:
            self.keep(member)
        self.kv = self.client(members[0].endpoint)
        values = random.Random(1)
        self.data = [(b"/k/%05d" % i, values.randbytes(size)) for i, size in enumerate(sizes)]
        batch = max(1, min(128, MB // max(sizes)))
        for at in range(0, len(sizes), batch):
            self.kv.call(TXN, b"".join(put(*pair) for pair in self.data[at:at + batch]))
        return members

    def compact(self, member, revision):
        self.assertEqual(try_post(port_of(member), "/v3/kv/compaction", {"revision": revision, "physical": True})[0], 200)

    def assert_pairs(self, records, expected):
        self.assertTrue(pairs(map(Kv, records)) == expected, "the pairs differ")  # too large for a diff

    def rewrite(self, member, pairs):
        """A member checks its readers every 20 to 100 ms. That suits a real quota, so a tiny one needs a slower writer."""
        for key, value in pairs:
            self.compact(member, self.kv.put(key, value).revision)
            time.sleep(0.03)

    def test_no_member_builds_the_result_of_a_transaction(self):
        members = self.start_members([100_000] * 100, count=3)
        PausedCall(self, members[0], TXN, put("written", "v") + LIST_IN_TXN * 64)
        for member in members:
            self.assertEqual(self.client(member.endpoint).range("written", "x").count, 1)
            self.assertLess(cluster.memory(member, "VmHWM"), 200 * MB)

    def test_each_read_of_a_transaction_sees_the_writes_before_it(self):
        for budget in (0, 1):  # the rest is copied after the compaction, or stays in its view
            member, = self.start_members([3_000] * 300, f"--response-memory-bytes={budget}")
            delete = message(f2=message(f3=message(f1="/k/00100", f2="/k0", f3=True)))
            descending = message(f2=message(f1=LIST + message(f5=2)))
            counted = message(f2=message(f1=LIST + message(f9=True)))
            nested = message(f2=message(f4=descending + counted + delete))
            call = PausedCall(self, member, TXN, LIST_IN_TXN + put("/k/00000", "new") + nested + LIST_IN_TXN)
            self.compact(member, self.kv.range("a", "b").revision)
            if budget == 0:
                wait_for(lambda member=member: metric(member, "gatehouse_response_memory_bytes") > 0, "the rest to be copied")
            self.compact(member, self.kv.delete("/", "0").revision)
            before, written, inner, after = operations(call.finish().fields)
            between, count, deleted = operations(inner)
            changed = [(b"/k/00000", b"new"), *self.data[1:]]
            self.assert_pairs(before[2], self.data)
            self.assert_pairs(written[2], self.data[:1])
            self.assert_pairs(between[2], changed[::-1])
            self.assertEqual((one(count, 4), one(deleted, 2)), (300, 200))
            self.assert_pairs(deleted[3], self.data[100:])
            self.assert_pairs(after[2], changed[:100])

    def test_paused_readers_do_not_fill_the_quota(self):
        member, = self.start_members([MB] * 8, f"--quota-backend-bytes={48 * MB}", f"--response-memory-bytes={20 * MB}")
        lists = [PausedCall(self, member) for _ in range(3)]  # the budget has room for a copy of one
        PausedCall(self, member, RANGE_STREAM)
        PausedCall(self, member, SNAPSHOT, b"")
        self.rewrite(member, [(key, value[::-1]) for key, value in self.data] * 10)
        self.assertEqual(metric(member, "gatehouse_limits_reached_total", limit="response_time"), 4)
        finished, = [answer for call in lists if (answer := call.finish())]
        self.assert_pairs(finished.fields[2], self.data)

    def test_a_paused_watcher_of_a_large_revision_does_not_fill_the_quota(self):
        member, = self.start_members([MB] * 8, f"--quota-backend-bytes={48 * MB}")
        PausedCall(self, member, WATCH, message(f1=LIST + message(f6=True)))
        self.kv.delete("/k/", "/k0")
        wait_for(lambda: metric(member, "gatehouse_client_memory_bytes") > 0, "the first events")
        self.rewrite(member, self.data * 10)
        self.assertEqual(metric(member, "gatehouse_limits_reached_total", limit="response_time"), 1)

    def test_a_snapshot_completes_while_keys_are_deleted_during_nospace(self):
        member, = self.start_members([300] * 25_000, f"--quota-backend-bytes={20 * MB}")
        with self.assertRaisesRegex(grpc.RpcError, "database space exceeded"):
            for i in range(20):
                self.kv.put(f"large/{i}", bytes(MB))
        in_use = functools.partial(metric, member, "etcd_mvcc_db_total_size_in_use_in_bytes")
        for i in range(4):
            self.compact(member, self.kv.delete(f"large/{i}").revision)
        self.assertLess(in_use(), 20 * MB)
        call = PausedCall(self, member, SNAPSHOT, b"")
        deletes = [message(f2=message(f3=message(f1=key))) for key, _ in self.data[::10]]  # from every page
        for at in range(0, len(deletes), 125):
            self.compact(member, self.kv.call(TXN, b"".join(deletes[at:at + 125])).revision)
        peak = in_use()
        *blobs, digest = [one(piece, 3) for piece in messages_of(call)]
        self.assertTrue(hashlib.sha256(b"".join(blobs)).digest() == digest, "the snapshot is incomplete")
        self.assertGreater(peak, 20 * MB)

    def test_transactions_neither_wait_nor_are_refused(self):
        member, = self.start_members([30] * 10_100, "--response-memory-bytes=1")
        PausedCall(self, member, TXN, LIST_IN_TXN * 8)
        self.assertEqual(len(self.kv.call(RANGE, LIST + message(f3=1, f5=2, f6=1)).kvs), 1)
        self.kv.put("large", b"v" * 400_000)
        request = message(f2=message(f1=message(f1="l", f2="m")))
        calls = [self.kv.channel.unary_unary(TXN).future(request, 120) for _ in range(800)]
        while calls:
            self.assertEqual(len(range_in(Answer(calls.pop().result())).kvs[0].value), 400_000)

    def test_paused_snapshots_hold_no_threads(self):
        member, = self.start_members([MB] * 8)
        calls = [PausedCall(self, member, SNAPSHOT, b"") for _ in range(24)]
        self.assertEqual(try_post(port_of(member), "/v3/maintenance/defragment")[0], 200)
        *blobs, digest = [one(piece, 3) for piece in messages_of(calls[0])]
        self.assertEqual(hashlib.sha256(b"".join(blobs)).digest(), digest)

    def test_watchers_share_large_events(self):
        member, = self.start_members([MB] * 8, "--threads=2")
        proxy = self.proxy([member.endpoint], "--mirror=/k/")
        wait_for(lambda: metric(proxy, "gatehouse_proxy_cache_serving"), "the mirror")
        calls = [PausedCall(self, server, WATCH, message(f1=LIST + message(f6=True, f7=5 * i)))
                 for server in (member, proxy) for i in range(50)]
        self.kv.delete("/k/", "/k0")
        for call in calls[::9]:
            events = next(response[11] for response in messages_of(call) if 11 in response)
            self.assert_pairs([one(fields(event), 3) for event in events], self.data)
        for server in (member, proxy):
            self.assertLess(cluster.memory(server, "VmHWM"), 200 * MB)


if __name__ == "__main__":
    support.main()
