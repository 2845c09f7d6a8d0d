#!/usr/bin/env tests/python
"""Servers with little memory beside many paused and greedy clients, and what slow or distant clients receive.

    client_memory_test.py [--proxy PROGRAM] [TEST]
"""

import concurrent.futures
import contextlib
import gzip
import http.client
import json
import os
import resource
import socket
import struct
import threading
import time

import grpc

from tests.e2e import h2, support
from tests.e2e.greedy_readers_test import WATCH, messages_of
from tests.e2e.large_responses_test import LIST, LIST_IN_TXN, MB, REST_LIST, PausedCall, metric, pairs, port_of, range_in
from tests.e2e.small_servers import FORWARDING, HEAP_BYTES, SmallServers
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import RANGE, TXN, Answer, fields, message
from tests.lib.relay import Relay

HELD = "gatehouse_client_memory_bytes"
PUT = "/etcdserverpb.KV/Put"
GRPC = [("content-type", "application/grpc"), ("te", "trailers")]
KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive"
TIGHT_BYTES = 256 << 20
REFUSED_STREAM = 7


def refusals(server):
    return metric(server, "gatehouse_limits_reached_total", limit="client_memory")


class ClientMemory(SmallServers):
    def connect(self, server):
        self.addCleanup((sock := support.connect(port_of(server))).close)
        return sock

    def assert_serves_and_recovers(self, server, sockets, before=0):
        # Unread lists keep their places in a proxy's queue, so the others wait there and never fill the memory.
        wait_for(lambda: refusals(server) > before or metric(server, "gatehouse_proxy_queue_waiting_calls", kind="list") > 1_000,
                 "requests to be canceled or held")
        client = self.client(server.endpoint)
        client.put("small", "v")
        wait_for(lambda: metric(server, HELD) < HEAP_BYTES / 4, "room for other clients")
        self.assertTrue(pairs(client.call(RANGE, LIST).kvs) == self.data)
        for sock in sockets:
            sock.close()
        wait_for(lambda: metric(server, HELD) == 0, "the account to be empty")

    def test_thousands_of_unread_responses(self):
        servers = self.servers([225_000, 8_000, 600_000])
        for request, count in ((message(f1="/k/00000"), 6_000), (message(f1="/k/00001"), 30_000), (LIST, 6_000)):
            for server in servers:
                with self.subTest(server.name, request=request):
                    before, connection = refusals(server), h2.Connection(self.connect(server))
                    connection.send(b"".join(h2.grpc_request(2 * i + 1, RANGE, request) for i in range(count)))
                    self.assert_serves_and_recovers(server, [connection.sock], before)

    def test_unfinished_uploads(self):
        lines = [b"POST /v3/kv/put", b"PUT /v3/key/k", b"POST /v3/watch"]
        for server in self.servers([MB]):
            sockets = [self.connect(server) for _ in range(450)]
            for i, sock in enumerate(sockets):
                with contextlib.suppress(ConnectionError):
                    sock.sendall(lines[i % 3] + b' HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1500000\r\n\r\n{"key":"' + b"a" * 1_400_000)
            self.assert_serves_and_recovers(server, sockets)

    def test_a_burst_of_large_puts_is_applied_or_refused(self):
        for server in self.servers([1]):
            put = self.client(server.endpoint).channel.unary_unary(PUT)
            calls = [put.future(message(f1=f"{server.name}/{i}", f2=bytes(MB)), 120) for i in range(600)]
            codes = [call.code() for call in calls]
            self.assertLessEqual(set(codes), {grpc.StatusCode.OK, grpc.StatusCode.RESOURCE_EXHAUSTED})
            self.assertEqual(self.kv.range(f"{server.name}/", f"{server.name}0", f9=True).count, codes.count(grpc.StatusCode.OK))

    def test_concurrent_transactions_are_not_refused(self):
        for server in self.servers([400_000]):
            txn = self.client(server.endpoint).channel.unary_unary(TXN)
            calls = [txn.future(LIST_IN_TXN, 120) for _ in range(800)]
            while calls:
                self.assertTrue(pairs(range_in(Answer(calls.pop().result())).kvs) == self.data)

    def test_old_mirror_trees_are_counted(self):
        """Each event loop cancels its own longest-idle reader first, so the order is certain only with one loop."""
        _, proxy = self.servers([MB] * 32, "--response-stall-timeout=0", "--threads=1", proxy_flag="--mirror=/k/")
        wait_for(lambda: metric(proxy, "gatehouse_proxy_cache_serving"), "the mirror")
        calls = []
        for _ in range(7):
            calls.append(PausedCall(self, proxy))
            self.fill([MB] * 32)
        wait_for(lambda: refusals(proxy) > 0, "the oldest reader to be canceled")
        self.assertIsNone(calls[0].finish())
        self.assert_serves_and_recovers(proxy, [call.connection.sock for call in calls])

    def test_rest_and_forwarded_watchers_share_events(self):
        member, proxy = self.servers([MB] * 8)
        calls = [PausedCall(self, proxy, WATCH, message(f1=LIST + message(f6=True))) for _ in range(80)]
        responses = []
        for _ in range(80):
            self.addCleanup((connection := http.client.HTTPConnection(member.endpoint, timeout=60)).close)
            connection.request("POST", "/v3/watch", json.dumps({"create_request": {**REST_LIST, "prev_kv": True}}))
            responses.append(connection.getresponse())
            responses[-1].readline()
        wait_for(lambda: metric(member, "etcd_debugging_mvcc_watcher_total") >= 160, "all watchers")
        self.kv.delete("/k/", "/k0")
        for call, response in zip(calls[::20], responses[::20]):
            self.assertEqual(len(json.loads(response.readline())["result"]["events"]), 8)
            self.assertEqual(len(next(frame[11] for frame in messages_of(call) if 11 in frame)), 8)
        self.assertEqual((refusals(member), refusals(proxy)), (0, 0))

    def test_previous_values_are_bounded(self):
        member, _ = self.servers([MB] * 200)
        revisions = [self.kv.delete(key, key + b"\0").revision for key, _ in self.data[:100]]
        frames = messages_of(PausedCall(self, member, WATCH, message(f1=LIST + message(f3=revisions[0], f6=True))))
        received = 0
        while received < 100:
            events = len(next(frames).get(11, []))
            self.assertLessEqual(events, 2)
            received += events
        self.kv.delete("/k/", "/k0")
        self.assertEqual(len(next(frames)[11]), 100)

    def test_a_steady_reader_finishes(self):
        """600 kB per timeout, like 20 kB/s with the default. A proxy cannot resume a Txn that its member has canceled."""
        def read(server):
            with Relay(server.endpoint) as relay:
                relay.bytes_per_s = 200_000
                call = self.client(relay.endpoint).channel.unary_unary(TXN).future(LIST_IN_TXN, 120)
                time.sleep(10)
                relay.bytes_per_s = None
                return pairs(range_in(Answer(call.result())).kvs) == self.data

        def read_rest(server):
            with contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=60)) as connection:
                connection.request("POST", "/v3/kv/range", json.dumps(REST_LIST))
                connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
                response, body = connection.getresponse(), b""
                for _ in range(100):
                    body += response.read(20_000)
                    time.sleep(0.1)
                return len(json.loads(body + response.read())["kvs"]) == len(self.data)

        servers = self.servers([MB] * 16, "--response-stall-timeout=3s")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            results = [pool.submit(reader, server) for reader in (read, read_rest) for server in servers]
        self.assertEqual([result.result() for result in results], [True] * 4)

    def test_the_upstream_window_follows_the_link(self):
        member = self.start_member()
        self.kv = self.client(member.endpoint)
        self.fill([MB] * 32)
        with Relay(member.endpoint) as link:
            link.request_delay_s = 0.03
            proxy = self.proxy([link.endpoint], FORWARDING, "--response-memory-bytes=128MiB")
            call = PausedCall(self, proxy)
            wait_for(lambda: metric(proxy, HELD) > 24 * MB, "a reserved and filled window of at least 12 MB")
            self.assertTrue(pairs(call.finish().kvs) == self.data)

    def test_gzip_within_the_budget(self):
        for budget, compressed in ((0, True), (MB, False)):
            servers = self.servers([], f"--response-memory-bytes={budget}")
            data = [(b"/k/%d" % i, b"text " * 100_000) for i in range(4)]
            for key, value in data:
                self.kv.put(key, value)
            for server in servers:
                connection = h2.Connection(self.connect(server), settings=struct.pack(">HI", 4, 1 << 30))
                connection.send(h2.frame(h2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
                connection.send(h2.request(1, "POST", RANGE, [*GRPC, ("grpc-encoding", "gzip"), ("grpc-accept-encoding", "gzip")], end=False))
                connection.send(h2.frame(h2.DATA, h2.END_STREAM, 1, struct.pack(">BI", 0, len(LIST)) + LIST))
                connection.read_until(h2.HEADERS)
                body = b""
                while (frame := connection.read())[0] != h2.HEADERS:
                    body += frame[3] if frame[0] == h2.DATA else b""
                self.assertEqual(struct.unpack(">BI", body[:5]), (compressed, len(body) - 5))
                self.assertTrue(pairs(Answer(gzip.decompress(body[5:]) if compressed else body[5:]).kvs) == data)


class ExcessOfOneApplication(SmallServers):
    """The servers really have only TIGHT_BYTES, and abort if they allocate more."""

    def tight_servers(self, *proxy_flags):
        _, hard = limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        if 0 < hard < 15_000:
            self.skipTest(f"15,000 descriptors are needed, {hard} are allowed")
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        large = self.start_member("--unsafe-no-fsync")
        with cluster.data_limit(TIGHT_BYTES):
            return self.proxy([large.endpoint], "--threads=2", *proxy_flags), self.start_member("--unsafe-no-fsync")

    def connect(self, server):
        self.addCleanup((sock := support.connect(port_of(server))).close)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # no TIME_WAIT
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection = h2.Connection(sock)
        connection.send(h2.frame(h2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        return connection

    def stream(self, client, path, request):
        """The responses of a stream that stays open."""
        self.addCleanup((done := threading.Event()).set)

        def requests():
            yield request
            done.wait()

        self.addCleanup((call := client.channel.stream_stream(path)(requests(), 120)).cancel)
        return call

    def watch(self, client, request=LIST):
        self.assertTrue(fields(next(call := self.stream(client, WATCH, message(f1=request)))).get(3))
        return call

    def assert_spares_others(self, server, flood):
        client = self.client(server.endpoint)
        client.call("/etcdserverpb.Lease/LeaseGrant", message(f1=600, f2=7))
        earlier = self.watch(client)
        flood(server)
        self.assertGreater(metric(server, "gatehouse_limits_reached_total", limit="watchers"), 0)
        self.assertEqual(cluster.http_get(port_of(server), "/health")[0], 200)
        self.assertEqual(support.try_post(port_of(server), "/v3/lease/keepalive", {"ID": 7}, 20)[0], 200)
        self.assertEqual(fields(next(self.stream(client, KEEP_ALIVE, message(f1=7))))[3], [600])
        later = self.watch(client)
        client.put("/k/a", "v")
        self.assertEqual([len(fields(next(each))[11]) for each in (earlier, later)], [1, 1])

    def test_thousands_of_connections(self):
        def flood(server):
            for i in range(7_000):
                connection = self.connect(server)
                connection.send(h2.grpc_request(1, WATCH, message(f1=message(f1=f"/other/{i}")), end=False))
                self.assertIsNotNone(connection.read_until(h2.HEADERS))
            status, body = support.try_post(port_of(server), "/v3/watch", {"create_request": REST_LIST}, 20)
            self.assertEqual(status, 429)
            self.assertIn("too many connections, streams and watchers", str(body))

        for server in self.tight_servers():
            with self.subTest(server.name):
                self.assert_spares_others(server, flood)

    def test_thousands_of_watch_streams(self):
        def flood(server):
            connection = self.connect(server)
            for first in range(0, 32_000, 200):
                connection.send(b"".join(h2.grpc_request(2 * i + 1, WATCH, message(f1=message(f1=f"/other/{i}")), end=False)
                                         for i in range(first, first + 200)))
                for _ in range(200):
                    self.assertIsNotNone(connection.read_until(h2.HEADERS))
            self.assertTrue(support.RestWatch(port_of(server), "/new").created["result"]["created"])

        for server in self.tight_servers():
            with self.subTest(server.name):
                self.assert_spares_others(server, flood)

    def test_hundreds_of_stalled_watchers(self):
        proxy, _ = self.tight_servers(FORWARDING)  # as with watches that no mirror can serve
        ends = set()
        for watchers, size, puts in ((200, MB, 6), (500, 300_000, 10), (500, 20_000, 80)):
            with self.subTest(watchers=watchers, size=size):
                client = self.client(proxy.endpoint)
                healthy = self.watch(client)
                stalled = [self.connect(proxy) for _ in range(watchers)]
                for connection in stalled:
                    connection.send(h2.grpc_request(1, WATCH, message(f1=LIST), end=False))
                    connection.read_until(h2.DATA)
                for _ in range(puts):
                    client.put("/k/a", os.urandom(size))
                    self.assertEqual(len(fields(next(healthy))[11]), 1)
                wait_for(lambda: metric(proxy, HELD) <= TIGHT_BYTES / 6, "the account to be at most half full")
                healthy.cancel()
                for connection in stalled:
                    connection.send(h2.frame(h2.PING, 0, 0, bytes(8)))
                    while (frame := connection.read())[:2] != (h2.PING, h2.ACK):
                        if frame[0] in (h2.HEADERS, h2.RST_STREAM):
                            ends.add((frame[0], frame[3]))
                    connection.sock.close()
                wait_for(lambda: metric(proxy, HELD) == 0, "the account to be empty")
        # Go clients report this as Unavailable, and trailers after a truncated message as Internal.
        self.assertEqual(ends, {(h2.RST_STREAM, struct.pack(">I", REFUSED_STREAM))})


if __name__ == "__main__":
    support.main()
