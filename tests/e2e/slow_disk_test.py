#!/usr/bin/env tests/python
"""A database that has left the page cache delays only the clients that read it. Needs root and /dev/fuse."""

import concurrent.futures
import itertools
import pathlib
import random
import time
from collections.abc import Callable

from tests.e2e import h2, support
from tests.lib import cluster, seeds
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import COMPACT, DELETE, KEEP_ALIVE, PUT, RANGE, REVOKE, TXN, Client, Kv, fields, message, one
from tests.lib.slow_file import SlowFile, use_private_mounts

KEYS = 12_000  # more than an event loop reads itself
TIMEOUT_S = 120
REMEMBERED_S = 1.1  # for how long a member assumes that a page is still cached
SEED = seeds.announce()


def key(number: int) -> bytes:
    return b"k%05d" % number


def value(number: int) -> bytes:
    return key(number) * (3000 if number % 500 == 0 else 100)


def values(first: int, end: int) -> list[bytes]:
    return [value(number) for number in range(first, end)]


def values_in(response: bytes, field: int = 2) -> list[bytes]:
    return [Kv(pair).value for pair in fields(response).get(field, [])]


class Requests:
    """Each method needs the disk, and checks its result. Those that write have their own keys."""

    def __init__(self, client: Client, lease: int) -> None:
        self.client, self.lease = client, lease

    def call(self, path: str, request: bytes) -> bytes:
        return bytes(self.client.channel.unary_unary(path)(request, timeout=TIMEOUT_S))

    def read(self, first: int, end: int, **options: int) -> list[bytes]:
        return values_in(self.call(RANGE, message(f1=key(first), f2=key(end), **options)))

    def get(self) -> None:
        assert self.client.value(key(500), timeout_s=TIMEOUT_S) == value(500)

    def list_8000(self) -> None:
        assert self.read(0, 8000) == values(0, 8000)

    def list_all(self) -> None:
        assert self.read(0, KEYS) == values(0, KEYS)

    def pages(self) -> None:
        for first in range(0, 1500, 500):
            assert self.read(first, KEYS, f3=500) == values(first, first + 500)

    def sorted_by_value(self) -> None:
        assert self.read(0, 100, f5=2, f6=4) == values(0, 100)[::-1]

    def range_stream(self) -> None:
        stream = self.client.channel.unary_stream("/etcdserverpb.KV/RangeStream")(message(f1=key(0), f2=key(900)), timeout=TIMEOUT_S)
        assert [each for piece in stream for each in values_in(one(fields(piece), 1))] == values(0, 900)

    def txn(self, number: int, operation: bytes) -> bytes:
        response = fields(self.call(TXN, message(f1=message(f2=3, f3=key(number), f7=value(number)), f2=operation)))
        assert one(response, 2), "the values compare as different"
        return bytes(one(response, 3))

    def read_only_txn(self) -> None:
        assert values_in(one(fields(self.txn(1, message(f1=message(f1=key(2), f2=key(40))))), 1)) == values(2, 40)

    def compare_and_swap(self) -> None:
        self.txn(3, message(f2=message(f1="swapped")))

    def keep_values(self) -> None:
        self.call(PUT, message(f1=key(4), f5=True))
        assert self.read(4, 5) == values(4, 5)

    def keep_values_in_txn(self) -> None:
        self.call(TXN, message(f2=message(f2=message(f1=key(5), f5=True))))
        assert self.read(5, 6) == values(5, 6)

    def put_1000(self) -> None:
        put = self.client.channel.unary_unary(PUT)
        calls = [put.future(message(f1=key(number), f4=True), timeout=TIMEOUT_S) for number in range(9000, 10_000)]
        assert [values_in(call.result())[0] for call in calls] == values(9000, 10_000)

    def delete_250(self) -> None:
        assert values_in(self.call(DELETE, message(f1=key(8000), f2=key(8250), f3=True)), 3) == values(8000, 8250)

    def catch_up(self) -> None:
        watch = self.client.watch()
        watch.create(key(100), key(300), start=1)
        assert sorted(event[1].value for event in watch.events(200, TIMEOUT_S)) == values(100, 300)
        watch.close()

    def watch_revocation(self) -> None:
        watch = self.client.watch()
        watch.create(key(KEYS - 100), key(KEYS), prev_kv=True)
        self.call(REVOKE, message(f1=self.lease))
        assert [event[2].value for event in watch.events(100, TIMEOUT_S)] == values(KEYS - 100, KEYS)
        watch.close()

    def hash(self) -> None:
        assert one(fields(self.call("/etcdserverpb.Maintenance/HashKV", b"")), 2)

    def compact(self) -> None:
        self.call(COMPACT, message(f1=50, f2=True))


class SlowDisk(support.Case):
    @classmethod
    def setUpClass(cls) -> None:
        use_private_mounts()

    def start(self, kind: str, size: int, *flags: str) -> None:
        """Leaves the leader's database on a slow file, with the keys in random order."""
        self.members = self.enterContext(cluster.EtcdCluster(size, kind=kind, flags=[*flags, "--threads=1"] if kind == cluster.OURS else []))
        self.member = self.members[0]
        client = self.connect(self.member)
        lease = client.grant(3600)
        puts = [message(f2=message(f1=key(n), f2=value(n), f3=lease if n >= KEYS - 100 else 0)) for n in range(KEYS)]
        random.Random(SEED).shuffle(puts)
        puts += [message(f2=message(f1=f"padding{n}", f2=value(1))) for n in range(100)]  # every commit reads the last leaf
        for first in range(0, len(puts), 100):
            client.call(TXN, message(f2=puts[first:first + 100]))
        self.member.stop()
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.file = SlowFile(self.member.data_dir / "member/snap/db")
        self.addCleanup(self.file.close)
        self.addCleanup(self.member.kill)
        self.addCleanup(self.file.flowing.set)
        self.member.start()
        self.members.make_leader(self.member)
        self.requests = Requests(self.connect(self.member), lease)
        self.other = self.connect(self.member)
        self.lease = self.other.grant(3600)
        self.renewals = self.other.stream(KEEP_ALIVE)

    def connect(self, member: cluster.Member) -> Client:
        client = Client(member.endpoint)
        self.addCleanup(client.close)
        return client

    def renew(self) -> None:
        self.renewals.send(message(f1=self.lease))
        self.assertGreater(one(fields(self.renewals.receive()), 3), 0)
        self.assertIsNotNone(cluster.http_get(self.member.peer_url.rpartition(":")[2], "/version", 15))

    def serve_another_client(self) -> None:
        self.renew()
        self.other.put("other", "new")
        self.assertEqual(self.other.range("other", f9=True).count, 1)

    def evict(self) -> None:
        time.sleep(REMEMBERED_S)
        self.file.evict()

    def while_held(self, request: Callable[[], None], check: Callable[[], None]) -> None:
        self.evict()
        self.file.flowing.clear()
        reads = self.file.reads
        waiting = self.pool.submit(request)
        wait_for(lambda: self.file.reads > reads or waiting.done(), "a read from the disk")
        for _ in range(10):
            check()
        self.assertFalse(waiting.done(), "the request did not need the disk")
        self.file.flowing.set()
        waiting.result()

    def test_others_are_served_while_the_disk_is_silent(self) -> None:
        self.start(cluster.OURS, 3)
        for name in ("get", "list_8000", "list_all", "pages", "sorted_by_value", "range_stream", "read_only_txn", "compare_and_swap",
                     "keep_values", "keep_values_in_txn", "put_1000", "delete_250", "catch_up", "watch_revocation", "hash", "compact"):
            print(name, flush=True)
            self.while_held(getattr(self.requests, name), self.serve_another_client)
        self.members.assert_same()

    def test_a_cold_get_does_not_wait_for_cold_lists(self) -> None:
        self.start(cluster.OURS, 1)
        self.evict()
        self.file.delay_s, reads = 0.05, self.file.reads
        tasks = pathlib.Path(f"/proc/{self.member.process.pid}/task")
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            lists = [pool.submit(self.requests.read, 0, 3000) for _ in range(40)]
            wait_for(lambda: cluster.command("sh", "-c", f"cat {tasks}/*/comm")[1].count("disk-") >= 32, "the lists to take their threads")
            self.assertEqual(self.other.value(key(9500), timeout_s=TIMEOUT_S), value(9500))
            during_the_get = self.file.reads - reads
            self.file.delay_s = 0
            self.assertTrue(all(each.result() == values(0, 3000) for each in lists))
        self.assertLess(during_the_get, (self.file.reads - reads) / 2, "the get waited for a list to end")

    def test_the_leader_renews_leases_while_applying_waits(self) -> None:
        self.start(cluster.OURS, 3)
        follower = Requests(self.connect(self.members[1]), 0)
        term = self.other.range("swapped").raft_term
        self.evict()
        self.file.flowing.clear()
        follower.compare_and_swap()
        for _ in range(25):  # longer than an election timeout
            self.renew()
            time.sleep(0.1)
        self.assertEqual(self.other.range("swapped", serializable=True).count, 0)
        self.file.flowing.set()
        response = self.other.range("swapped")
        self.assertEqual((response.count, response.raft_term), (1, term))

    def test_pages_that_were_cached_a_moment_ago(self) -> None:
        self.start(cluster.OURS, 1)
        self.requests.list_8000()
        self.requests.list_8000()
        self.file.evict()
        self.file.delay_s = 0.002
        self.file.hold_at = self.file.reads + 100
        waiting = self.pool.submit(self.requests.list_8000)
        wait_for(lambda: not self.file.flowing.is_set(), "reads from the disk")
        self.serve_another_client()
        self.file.flowing.set()
        waiting.result()

    def paused_list(self) -> Callable[[], None]:
        """Returns a function that reads the rest of the response and checks it."""
        connection = h2.Connection(self.enterContext(support.connect(int(self.member.endpoint.rpartition(":")[2]), TIMEOUT_S)))
        connection.send(h2.grpc_request(1, RANGE, message(f1=key(0), f2=key(4000))))
        body = bytearray(connection.read_until(h2.DATA)[3])

        def read_the_rest() -> None:
            connection.send(b"".join(h2.frame(h2.WINDOW_UPDATE, 0, stream, (1 << 30).to_bytes(4, "big")) for stream in (0, 1)))
            while len(body) < 5 + int.from_bytes(body[1:5], "big"):
                body.extend(connection.read_until(h2.DATA)[3])
            self.assertTrue(values_in(bytes(body[5:])) == values(0, 4000))

        return read_the_rest

    def test_pages_that_are_evicted_during_a_response(self) -> None:
        self.start(cluster.OURS, 1)
        self.while_held(self.paused_list(), self.serve_another_client)

    def test_a_compacted_response_is_copied_from_the_disk(self) -> None:
        self.start(cluster.OURS, 1, "--response-memory-bytes=20000000")
        read_the_rest = self.paused_list()
        self.evict()
        for _ in range(100):  # more than a response may keep from being reused
            self.other.call(COMPACT, message(f1=self.other.put("other", bytes(1_000_000)).revision, f2=True))
        read_the_rest()

    def test_beside_etcd(self) -> None:
        """Both return the same values. The times are only printed."""
        for kind in (cluster.ETCD_37, cluster.OURS):
            self.start(kind, 1)
            for request, delay_s in ((self.requests.list_8000, 0.001), (self.requests.put_1000, 0.001), (self.requests.delete_250, 0.01)):
                self.evict()
                self.file.delay_s = delay_s
                times = [time.monotonic()]
                waiting = self.pool.submit(request)
                while not concurrent.futures.wait([waiting], 0.01).done or len(times) == 1:
                    self.serve_another_client()
                    times.append(time.monotonic())
                waiting.result()
                longest = max(end - begin for begin, end in itertools.pairwise(times))
                print(f"{kind}: {request.__name__} took {times[-1] - times[0]:.2f} s; another client waited up to {longest:.2f} s")


if __name__ == "__main__":
    support.main()
