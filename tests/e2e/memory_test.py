#!/usr/bin/env tests/python
"""The memory that clients took goes back to the system once they have left or are idle, though no further request comes.
    memory_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import http.client
import json
import os
import struct
from collections.abc import Callable, Iterator

from tests.e2e import h2, support
from tests.e2e.support import Case
from tests.lib import cluster, websocket
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

CONNECTIONS = 900  # below the usual limit of open files
PADDING = [("padding", "x" * 8000)]
PATIENCE_S = 60  # the allocator takes about ten
WATCHES = 100  # of each kind
EVENT_BYTES = 400_000

Watch = Iterator[Callable[[], int]]  # of the key "k"; the function reads more of its answers and tells how many bytes


def heap(server: cluster.Daemon) -> int:
    return cluster.memory(server, "RssAnon")


def port_of(member: cluster.Member) -> int:
    return int(member.endpoint.rpartition(":")[2])


@contextlib.contextmanager
def grpc_watch(port: int) -> Watch:
    initial_window_size, window = 4, 2 * EVENT_BYTES
    with support.connect(port) as sock:
        client = h2.Connection(sock, struct.pack(">HI", initial_window_size, window))
        client.send(h2.frame(h2.WINDOW_UPDATE, payload=struct.pack(">I", window))
                    + h2.grpc_request(1, "/etcdserverpb.Watch/Watch", b"\x0a\x03\x0a\x01k", end=False))
        yield lambda: len(client.read_until(h2.DATA)[3])


@contextlib.contextmanager
def event_source(port: int) -> Watch:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as connection:
        connection.request("GET", "/v3/watch?key=k", headers={"Accept": "text/event-stream"})
        lines = connection.getresponse()
        yield lambda: len(next(lines))


@contextlib.contextmanager
def websocket_watch(port: int) -> Watch:
    with websocket.WebSocket(port, "/v3/watch") as client:
        client.send(json.dumps({"create_request": {"key": b64("k")}}))
        yield lambda: len(client.receive_text())


class Memory(Case):
    def crowd(self, server: cluster.Daemon, port: int) -> int:
        """Clients begin a call each and leave. Returns the heap at which half of what they took is back."""
        before = heap(server)
        with contextlib.ExitStack() as sockets:
            for _ in range(CONNECTIONS):
                client = h2.Connection(sockets.enter_context(support.connect(port)))
                client.send(h2.request(1, "POST", "/v3/kv/put", PADDING, end=False) + h2.frame(h2.PING, payload=bytes(8)))
                self.assertIsNotNone(client.read_until(h2.PING))
            taken = heap(server) - before
        self.assertGreater(taken, 10e6, "too little to tell from the allocator's caches")
        return before + taken // 2

    def test_idle_servers_return_what_a_crowd_took(self) -> None:
        with cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS) as ours:
            member, proxy = ours.members[0], self.proxy(ours.endpoints)
            of_member = self.crowd(member, port_of(member))
            of_proxy = self.crowd(proxy, proxy.port)
            with self.subTest("member"):
                wait_for(lambda: heap(member) < of_member, "the member to return memory", PATIENCE_S)
            with self.subTest("proxy"):
                wait_for(lambda: heap(proxy) < of_proxy, "the proxy to return memory", PATIENCE_S)

    def test_open_watches_keep_no_room_for_their_largest_event(self) -> None:
        with cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS) as ours, contextlib.ExitStack() as watches:
            member, proxy = ours.members[0], self.proxy(ours.endpoints)
            readers = [watches.enter_context(kind(port)) for port in (port_of(member), proxy.port)
                       for kind in (grpc_watch, event_source, websocket_watch) for _ in range(WATCHES)]
            for read in readers:
                read()  # it has been created
            # Any one kind that kept its event would take twice this.
            of_member, of_proxy = (heap(server) + WATCHES * EVENT_BYTES // 2 for server in (member, proxy))
            self.assertEqual(support.put(proxy.port, "k", bytes(EVENT_BYTES))[0], 200)
            for read in readers:
                got = 0
                while got < EVENT_BYTES:
                    got += read()
            with self.subTest("member"):
                wait_for(lambda: heap(member) < of_member, "the member to return memory", PATIENCE_S)
            with self.subTest("proxy"):
                wait_for(lambda: heap(proxy) < of_proxy, "the proxy to return memory", PATIENCE_S)


if __name__ == "__main__":
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])  # each event loop keeps a few MB
    support.main()
