#!/usr/bin/env python3
"""The memory that a crowd of clients took goes back to the system after they have left, though no further request comes.
    memory_test.py [--proxy PROGRAM] [TEST]"""

import contextlib

import h2

import support
from support import Case, wait_for

import cluster

CONNECTIONS = 900  # below the usual limit of open files
PADDING = [("padding", "x" * 8000)]
PATIENCE_S = 60  # the allocator takes about ten


def heap(server: cluster.Daemon) -> int:
    return cluster.memory(server, "RssAnon")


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
            of_member = self.crowd(member, int(member.endpoint.rpartition(":")[2]))
            of_proxy = self.crowd(proxy, proxy.port)
            with self.subTest("member"):
                wait_for(lambda: heap(member) < of_member, "the member to return memory", PATIENCE_S)
            with self.subTest("proxy"):
                wait_for(lambda: heap(proxy) < of_proxy, "the proxy to return memory", PATIENCE_S)


if __name__ == "__main__":
    support.main()
