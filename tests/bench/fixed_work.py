#!/usr/bin/env tests/python
"""How long fixed work takes on an idle cluster, through a new proxy with default flags and directly. Fails if a target is missed.

The proxy may take a quarter longer, or as long as one more call takes alone. No call may fail only through the proxy.
--rounds, --seconds and --record are ignored.
"""

import argparse
import contextlib
import itertools
import os
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence

from tests.bench import side_by_side as bench
from tests.clients.drivers import Driver
from tests.clients.link import Link
from tests.clients.neighbor_cases import Case, Load
from tests.clients.neighborhood import HostProxy, Neighbor, NeighborReport, healthy
from tests.clients.remote_cluster import PASSWORD, RemoteCluster, jwt_flag
from tests.lib import cluster

SLOW_SYNC = bench.ROOT / "build/release/bin/slow_sync"
LISTED = Load("list", 200, 100, keys=10)
WORKS = {
    "puts": Load("put", 1000, 100),
    "writes": Load("put", 100, 4000),
    "uploads": Load("put", 100, 100_000),
    "lists": LISTED,
    "locks": Load("lock", 100),
    "logins": Load("login", 20),
    "steady-writes": Load("put", 500, 4000, rate=100),  # with a deadline of 1 s
}
WAYS = ("tcp", "unix", "chain")
SLOWER_AT_MOST = 1.25


class IdleCluster:
    def __init__(self, options: argparse.Namespace, sync_ms: int, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self._proxy, self._directory = options.proxy, directory
        self._numbers = itertools.count()
        remote = RemoteCluster(options.member, directory, stack, ["--log-level=error", "--bcrypt-cost=8", jwt_flag(directory)],
                               linked_peers=False, launcher=[str(SLOW_SYNC), str(1000 * sync_ms)])
        remote.enable_users()
        self.link = Link(remote.driver("link"), remote.members.endpoints)
        self._driver: Driver = remote.driver("client")
        self._revision = self._driver.call("", "neighbor-fill", flood=self._flood(LISTED, remote.members.endpoints, 0)).result()

    def _flood(self, load: Load, endpoints: Sequence[str], revision: int) -> dict[str, object]:
        return {"kind": load.kind, "endpoints": endpoints, "inFlight": load.in_flight, "rate": load.rate, "keys": load.keys,
                "deadlineMs": 1000 if load.rate else 0, "valueBytes": load.value_bytes, "results": load.keys, "revision": revision,
                "user": "app", "password": PASSWORD}

    @contextlib.contextmanager
    def _route(self, way: str) -> Iterator[list[str]]:
        endpoints = list(self.link.entrances.values())
        with contextlib.ExitStack() as stack:
            for _ in range({"direct": 0, "chain": 2}.get(way, 1)):
                proxy = HostProxy(endpoints, self._proxy, self._directory / f"proxy-{next(self._numbers)}")
                stack.callback(proxy.kill)
                endpoints = proxy.start().endpoints
                cluster.wait_for(lambda each=proxy: healthy(each.endpoint), "a proxy to reach the members")
            yield [proxy.unix_endpoint] if way == "unix" else endpoints

    def run(self, load: Load, way: str) -> tuple[NeighborReport, float]:
        """Also returns the seconds that one more call takes alone."""
        with self._route(way) as endpoints:
            client = Neighbor(self._driver, Case("puts"), self._flood(load, endpoints, self._revision))
            report = client.work()
            began = time.monotonic()
            client.call_once()
            return report, time.monotonic() - began


def compare(idle: IdleCluster, load: Load, ways: Sequence[str], runs: int) -> tuple[list[str], bool]:
    """Returns the cells of a row, and whether all ways meet the target."""
    rounds = [[idle.run(load, way) for way in ("direct", *ways)] for _ in range(1 if load.rate else runs)]
    sides = list(zip(*rounds, strict=True))
    seconds = [statistics.median(report.seconds for report, _ in side) for side in sides]
    failures = [sum(sum(report.errors.values()) + len(report.wrong) for report, _ in side) for side in sides]
    allowed_s = max(SLOWER_AT_MOST * seconds[0], seconds[0] + statistics.median(alone_s for _, alone_s in sides[0]))
    cells = [f"{took:.3f}" + (f", {failed} failed" if failed else "") for took, failed in zip(seconds, failures, strict=True)]
    return [*cells, f"{allowed_s:.3f}"], max(seconds) <= allowed_s and max(failures) <= failures[0]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--works", nargs="+", choices=WORKS, default=list(WORKS))
    parser.add_argument("--syncs", nargs="+", type=int, default=[1, 10, 100], metavar="MS", help="added to each fsync")
    parser.add_argument("--distances", nargs="+", type=int, default=[0, 20, 100], metavar="MS", help="round trips to the members")
    parser.add_argument("--ways", nargs="+", choices=WAYS, default=list(WAYS), help="to the proxy; a chain has a second proxy")
    parser.add_argument("--runs", type=int, default=3, help="of which the median counts (default: %(default)s)")
    parser.add_argument("--proxy", type=os.path.abspath, help="the proxy program (default: that of --bin)")
    parser.add_argument("--member", default=cluster.ETCD_37, help="a kind of etcd (tests/lib/cluster.py; default: %(default)s)")
    bench.add_options(parser)
    options = parser.parse_args()
    options.proxy = bench.measured(options.proxy) if options.proxy else bench.shipped(options, "gatehouse-proxy")
    bench.require_program(SLOW_SYNC)
    columns = ["Work", "Sync, ms", "Round trip, ms", "Direct, s", *options.ways, "Allowed", ""]
    print(f"| {' | '.join(columns)} |\n{'|---' * len(columns)}|", flush=True)
    missed = 0
    for sync_ms in options.syncs:
        with tempfile.TemporaryDirectory(prefix="bench-") as directory, contextlib.ExitStack() as stack:
            idle = IdleCluster(options, sync_ms, pathlib.Path(directory), stack)
            for distance_ms, work in itertools.product(options.distances, options.works):
                idle.link.shape(distance_ms, 0)
                cells, met = compare(idle, WORKS[work], options.ways, options.runs)
                missed += not met
                print(f"| {work} | {sync_ms} | {distance_ms} | {' | '.join(cells)} | {'met' if met else 'MISSED'} |", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
