#!/usr/bin/env tests/python
"""Whole programs among clients that ask odd things, beside each other, and leave at any moment. Each program goes on serving,
logs JSON only and ends in good order. The fuzz targets have the parts; this has what lies between them.

    [GATEHOUSE_SEED=N] [REQUESTS=N] odd_requests_test.py [--proxy PROGRAM] [TEST]

It finds more with a member (GATEHOUSE_MEMBER) and a proxy of the asan-ubsan build.
"""

import contextlib
import os
import random
import select
import signal
import socket
import struct
from typing import Any

from tests.e2e import support
from tests.e2e.odd_requests import OddRequests
from tests.e2e.support import Case
from tests.lib import cluster, dns_message, seeds
from tests.lib.etcd_rest import b64, try_post

SEED = seeds.choose()
REQUESTS = int(os.environ.get("REQUESTS", "3000"))
AT_ONCE = 40
V2 = ("--enable-v2", "--v2-key-prefix=/v2")


class Client:
    """A connection, and what it has yet to say."""

    def __init__(self, port: int, pieces: list[bytes]) -> None:
        self.socket = support.connect(port)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # leaves no port in TIME_WAIT
        self.socket.setblocking(False)
        self.pieces = pieces

    def say(self, count: int) -> None:
        said, self.pieces = self.pieces[:count], self.pieces[count:]
        with contextlib.suppress(OSError):  # the server has heard enough
            self.socket.send(b"".join(said))
            if said and select.select([self.socket], [], [], 0.002)[0]:
                self.socket.recv(1 << 16)

    def half_close(self) -> None:
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_WR)


class Odd(Case):
    def start_members(self, count: int, *flags: str) -> cluster.EtcdCluster:
        members = cluster.EtcdCluster(count, self.scratch(), ("--unsafe-no-fsync", "--bcrypt-cost=4", *flags), kind=cluster.OURS)
        for member in members.start().members:
            self.keep(member)
        return members

    def ports(self) -> list[int]:
        return [int(daemon.endpoint.rpartition(":")[2]) for daemon in self.daemons]

    def ask(self, port: int, path: str, body: dict[str, str]) -> Any:
        """The answer to a good request, which an election or a loaded machine may put off."""
        def answer() -> Any:
            status, said = try_post(port, path, body)
            return said if status == 200 else None

        return support.wait_for(answer, f"an answer to {path}")

    def pester(self, good: tuple[str, dict[str, str]], token: str = "", dns_port: int = 0) -> None:
        source = random.Random(f"{SEED} {self.id()}")
        requests = OddRequests(source, token)
        clients: list[Client] = []
        for count in range(1, REQUESTS + 1):
            clients.append(Client(source.choice(self.ports()), requests.draw()))
            clients[-1].say(source.choice([1, 2, 99, 99, 99]))
            source.choice(clients).say(source.choice([1, 99]))
            if count % 10 == 0:
                source.choice(clients).half_close()
            if len(clients) > AT_ONCE:
                clients.pop(source.randrange(len(clients))).socket.close()
            if count % 100 == 0:
                for port in self.ports():
                    requests.revision = int(self.ask(port, *good)["header"]["revision"])
                if dns_port:
                    dns_message.ask(dns_port, dns_message.question("a.local", source.choice([1, 16, 28, 33, 255])))
        for client in clients:
            client.socket.close()
        for daemon in reversed(self.daemons):
            daemon.check_alive()
            orderly = -signal.SIGTERM if isinstance(daemon, cluster.Member) else 0  # a member ends as etcd does
            self.assertEqual(daemon.stop(timeout_s=60), orderly, daemon.name)
            self.assertEqual([line for line in daemon.log().splitlines() if not line.startswith('{"level":')], [])

    def test_a_member_and_proxies(self) -> None:
        members = self.start_members(1, *V2)
        dns_port = cluster.free_port()
        self.proxy(members.endpoints, *V2, "--mirror=/m/", f"--dns-addr=127.0.0.1:{dns_port}", "--dns-zones=local")
        self.proxy(members.endpoints, "--namespace=/m/", "--mirror=*")
        self.pester(("/v3/kv/put", {"key": b64("/m/a")}), dns_port=dns_port)

    def test_three_members_with_traces(self) -> None:
        traces = ("--enable-distributed-tracing", f"--distributed-tracing-address=127.0.0.1:{cluster.free_port()}")
        members = self.start_members(3, *V2, *traces)
        self.proxy(members.endpoints, *traces, "--experimental-serializable-ordering", "--experimental-enable-grpc-logging")
        self.pester(("/v3/kv/put", {"key": b64("/m/a")}))

    def test_with_users(self) -> None:
        members = self.start_members(1)
        port = self.ports()[0]
        root = {"name": "root", "password": "secret"}
        self.ask(port, "/v3/auth/user/add", root)
        self.ask(port, "/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.ask(port, "/v3/auth/enable", {})
        self.proxy(members.endpoints, "--user=root:secret", "--mirror=/m/")
        self.pester(("/v3/auth/authenticate", root), token=self.ask(port, "/v3/auth/authenticate", root)["token"])


if __name__ == "__main__":
    print(f"GATEHOUSE_SEED={SEED}", flush=True)
    support.main()
