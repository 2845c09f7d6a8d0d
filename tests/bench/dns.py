#!/usr/bin/env tests/python
"""CPU time per DNS query with 1,000 and 100,000 instances. Fails if they differ by more than a factor of two.

One service has 990 instances, or half of all if that is more, so its answers are about equally long at both sizes. The other
services have five each. Every instance has its own address, and ten share a lease.
"""

import argparse
import base64
import contextlib
import ipaddress
import json
import pathlib
import random
import socket
import statistics
import struct
import sys
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from tests.bench import side_by_side
from tests.lib import cluster, dns_message
from tests.lib.etcd_rest import Rest

SIZES = (1000, 100_000)
MAX_RATIO = 2
A, PTR, AAAA, SRV = 1, 12, 28, 33


class Query(NamedTuple):
    name: Callable[[int], str]  # from the number of an instance of a small service
    kind: int
    answers: int | None  # None: as many of the large service as an answer may have


def address(instance: int) -> ipaddress.IPv4Address:
    return ipaddress.IPv4Address("10.0.0.0") + instance


QUERIES = {
    "A, small service": Query(lambda i: f"s{i // 5}.cluster.local", A, 5),
    "SRV, small service": Query(lambda i: f"s{i // 5}.cluster.local", SRV, 5),
    "tag, small service": Query(lambda i: f"canary._tag.s{i // 5}.cluster.local", A, 1),
    "PTR": Query(lambda i: address(i).reverse_pointer, PTR, 1),
    "A, large service": Query(lambda _: "large.cluster.local", A, None),
    "SRV, large service": Query(lambda _: "_large._tcp.cluster.local", SRV, None),
    "AAAA without an answer, large service": Query(lambda _: "large.cluster.local", AAAA, 0),
    "rare tag, large service": Query(lambda _: "canary._tag.large.cluster.local", A, 5),
    "common tag, large service": Query(lambda _: "eu._tag.large.cluster.local", A, None),
}


class Site:
    """A member with this many instances, and a proxy that serves them."""

    def __init__(self, size: int, programs: pathlib.Path, ending: contextlib.ExitStack) -> None:
        self.size = size
        self.large = max(990, size // 2)
        self.sent = 0
        members = ending.enter_context(cluster.EtcdCluster(1, kind=str(programs / "gatehouse-member")))
        rest = Rest(members.endpoints[0])
        with contextlib.closing(rest):
            for first in range(0, size, 10):
                lease = rest("/v3/lease/grant", {"TTL": 86_400})["ID"]
                rest("/v3/kv/txn", {"success": [self.put(i, lease) for i in range(first, first + 10)]})
        port = cluster.free_port()
        self.proxy = cluster.Proxy(members.endpoints, programs / "gatehouse-proxy",
                                   flags=[f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local,10.in-addr.arpa",
                                          "--threads=1"])
        ending.callback(self.proxy.stop)
        self.proxy.start()
        cluster.wait_for(lambda: dns_message.ask(port, dns_message.question("cluster.local"))[3] & 15 == 0, "the mirror")
        self.startup = f"{size:,} instances: {self.cpu_s():.2f} s of CPU to start, {cluster.memory(self.proxy) / 2**20:.0f} MiB"
        self.client = ending.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        self.client.settimeout(10)
        self.client.connect(("127.0.0.1", port))
        for i in range(0, size, 10):  # the proxy asks for a lease's TTL when it first needs it
            self.ask(QUERIES["PTR"], i)

    def put(self, i: int, lease: str) -> dict[str, Any]:
        service, canary = ("large", i >= self.large - 5) if i < self.large else (f"s{i // 5}", i % 5 == 0)
        record = {"host": str(address(i)), "port": 80, "tags": ["eu", "canary"] if canary else ["eu"]}
        return {"request_put": {"key": base64.b64encode(f"/skydns/local/cluster/{service}/i{i:06}".encode()).decode(),
                                "value": base64.b64encode(json.dumps(record).encode()).decode(), "lease": lease}}

    def cpu_s(self) -> float:
        return float(side_by_side.cpu_seconds([self.proxy.process.pid]))

    def ask(self, query: Query, instance: int) -> None:
        self.sent += 1
        # A new spelling bypasses the cache of answers, which would hide the cost of the index.
        name = "".join(random.choice((letter, letter.upper())) for letter in query.name(instance))
        message = dns_message.question(name, query.kind, self.sent % 65_536)
        self.client.send(dns_message.with_edns(message, 65_000))  # large enough for whole answers
        _, flags, _, answers = struct.unpack_from("!4H", self.client.recv(65_535))
        expected = min(self.large, 1000) if query.answers is None else query.answers
        if flags & 15 or answers != expected:
            sys.exit(f"{query.name(instance)}, size {self.size}: rcode {flags & 15}, {answers} records instead of {expected}")

    def cost_us(self, query: Query, seconds: float) -> float:
        sent, cpu_s, until = self.sent, self.cpu_s(), time.monotonic() + seconds
        while self.sent == sent or time.monotonic() < until:
            self.ask(query, self.large + self.sent * 7919 % (self.size - self.large))  # scattered over all small services
        return 1e6 * (self.cpu_s() - cpu_s) / (self.sent - sent)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.set_defaults(seconds=0.5)
    options = parser.parse_args()
    rows, missed = [], []
    with contextlib.ExitStack() as ending:
        sites = [Site(size, options.bin, ending) for size in SIZES]
        for title, query in QUERIES.items():
            rounds = [[site.cost_us(query, options.seconds) for site in sites] for _ in range(options.rounds)]
            few, many = map(statistics.median, zip(*rounds, strict=True))
            rows.append(f"| {title} | {few:,.1f} | {many:,.1f} | {many / few:.2f} |")
            if many > MAX_RATIO * few:
                missed.append(title)
    side_by_side.finish("DNS queries", [f"CPU of the proxy per UDP query in µs, median of {options.rounds} rounds",
                                        *(site.startup for site in sites)],
                        [f"| | {SIZES[0]:,} instances | {SIZES[1]:,} instances | ratio |", "|---|---:|---:|---:|", *rows],
                        options.record)
    if missed:
        sys.exit(f"more than {MAX_RATIO} times the CPU: {'; '.join(missed)}")


if __name__ == "__main__":
    main()
