#!/usr/bin/env tests/python
"""The workloads of tests/clients/workloads.py, 20 ms from three members: directly, and through gatehouse-proxy and etcd's.

Each workload gets new members and proxies with default flags, and each round new clients and keys. --seconds is ignored.
"""

import argparse
import contextlib
import pathlib
import re
import resource
import statistics
import sys
import tempfile
import time

from tests.bench import paired, publish, spread
from tests.bench import side_by_side as bench
from tests.clients.remote_cluster import RemoteCluster
from tests.clients.workloads import WORKLOADS, Case, Problem, Run

DIRECT, OURS = "Direct", "gatehouse-proxy"
TARGET = 1.2
SETTLE_S = 0.1  # for the connections and events of the preparation
DEADLINE_S = 5
SLOW_S = 3  # a route that takes longer is not measured again

Times = dict[str, list[float]]  # the seconds per pass in each round, by route; empty if a client failed


def passes_of(case: Case) -> int:
    """Short passes are repeated, unless the first one does all the work."""
    return 3 if case.items == 1 and not WORKLOADS[case.workload].keeps_leases else 1


def measure(cases: list[Case], member: str, proxies: dict[str, str], rounds: int) -> dict[Case, Times]:
    with tempfile.TemporaryDirectory(prefix="bench-") as directory, contextlib.ExitStack() as stack:
        remote = RemoteCluster(member, pathlib.Path(directory), stack)
        remote.route(DIRECT, cases[0].delay_ms)
        for name, program in proxies.items():
            remote.add_proxy(remote.route(name, cases[0].delay_ms), program)
        driver = remote.driver("client")
        results: dict[Case, Times] = {case: {route.name: [] for route in remote.routes} for case in cases}
        for index, case in enumerate(cases):
            for turn, (number, route) in enumerate(paired.turns(remote.routes, rounds)):
                times = results[case][route.name]
                if number > 1 and (not times or min(times) > SLOW_S):
                    continue
                bench.show_progress(f"{case}: round {number} of {rounds}, {route.name}")
                run = Run(case, remote, route, driver, f"/{index}/{turn}/", deadline_s=DEADLINE_S)
                time.sleep(SETTLE_S)
                seconds = [run.make_pass() for _ in range(passes_of(case)) if not failures(run)]
                if problems := failures(run):
                    print(f"{case}, {route.name}: {problems[0]}", file=sys.stderr)
                    times.clear()
                else:
                    times.append(statistics.mean(seconds))
                run.stop()
    bench.show_progress(None)
    return results


def failures(run: Run) -> list[Problem]:
    """etcd's proxy reorders the responses on a stream, which does not prevent a measurement."""
    return [problem for problem in run.problems() if "out of order" not in problem.detail]


def ratio(times: Times, route: str) -> float | None:
    pairs = list(zip(times[route], times[DIRECT], strict=False))
    return statistics.median(proxied / direct for proxied, direct in pairs) if pairs else None


def row(case: Case, times: Times) -> str:
    direct = spread.cell([1000 * seconds for seconds in times[DIRECT]]) if times[DIRECT] else "fails"
    ratios = (f"{value:.2f}" if (value := ratio(times, route)) else "fails" for route in times if route != DIRECT)
    return f"| {case.workload} | {case.items:,} | {case.streams} | {direct} | {' | '.join(ratios)} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--only", default="", help="a regular expression for the workloads' names")
    parser.add_argument("--delay-ms", type=int, default=20, help="the round trip to the members (default: %(default)s)")
    parser.add_argument("--keys", choices=("together", "scattered"), default="together",
                        help="one directory per stream, or one per key (default: %(default)s)")
    parser.set_defaults(rounds=3)
    options = parser.parse_args()
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    other, program = bench.peer(options.vs)
    member = bench.shipped(options)
    other = other.replace("etcd", "etcd grpc-proxy") if bench.is_etcd(other) else f"earlier {other}"
    proxies = {OURS: bench.shipped(options, OURS), other: program}
    results: dict[Case, Times] = {}
    for name, workload in WORKLOADS.items():
        if workload.shapes and re.search(options.only, name):
            # No lease of an earlier round expires during a later one.
            cases = [Case(name, items, streams, options.keys, options.delay_ms, ttl_s=600) for items, streams in workload.shapes]
            results |= measure(cases, member, proxies, options.rounds)
    ratios = {case: ratio(times, OURS) or float("inf") for case, times in results.items()}
    lines = [f"| Workload | Items | Streams | Direct, ms | {' | '.join(f'{name}, × direct' for name in proxies)} |",
             "|---|" + "---:|" * 5, *(row(case, times) for case, times in results.items()), "",
             *(bench.verdict(f"{case.workload}, {case.items} on {case.streams}", value, TARGET, at_least=False)
               for case, value in ratios.items() if value > TARGET or value == max(ratios.values()))]
    facts = [f"{options.delay_ms} ms to three members; time to handle every item once; median of {options.rounds} rounds",
             f'a time above {SLOW_S} s is measured once; "fails" is an unsupported call, an error, or no response in {DEADLINE_S} s']
    bench.finish(publish.DISTANCE if bench.is_etcd(other) else f"{publish.DISTANCE} beside {other}", facts, lines, options.record)


if __name__ == "__main__":
    main()
