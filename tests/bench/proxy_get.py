#!/usr/bin/env tests/python
"""Linearizable gets forwarded to one member by gatehouse-proxy, HAProxy, nginx and `etcd grpc-proxy`. Only the proxy's CPU counts.

Mirrors are off, and keys are chosen at random from enough of them that concurrent reads do not share a response.
"""

import argparse
import contextlib
import functools
import os
import pathlib
import re
import tempfile

from tests.bench import load_balancers, paired, proxy_mirror, publish, spread
from tests.bench import side_by_side as bench
from tests.lib import cluster

KEYS = 100_000
OURS = "gatehouse-proxy"
SHAPES = {f"{connections}x{streams}": [f"-c{connections}", f"-s{streams}"] for connections, streams in ((1, 1), (64, 1), (16, 16))}
MAX_CPU_TO_HAPROXY = 0.5
MAX_UNFORWARDED = 0.001


def measure(options: argparse.Namespace, shape: str, member: cluster.Member, proxy: bench.Server) -> spread.Figures:
    bench.show_progress(f"{shape}, {proxy.name}")
    ranges = 'grpc_server_started_total{.*"Range".*}'
    words = ["get", *SHAPES[shape], f"--keys={KEYS}", "--no-fill", f"--endpoint={proxy.url}", "--warm-up=0s"]
    bench.run(options, *words, f"--duration={bench.WARM_UP_MS}ms")  # a separate run, so that its requests are not counted below
    before = proxy_mirror.metric(member, ranges)
    [result] = bench.run(options, *words, *(f"--pid={pid}" for pid in proxy.pids))["targets"][0]["rounds"]
    forwarded = proxy_mirror.metric(member, ranges) - before
    if forwarded < result["completed"] * (1 - MAX_UNFORWARDED):
        raise RuntimeError(f"{proxy.name} forwarded only {forwarded:.0f} of {result['completed']} gets")
    return spread.of_load(result)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--member", help="a kind (tests/lib/cluster.py) or a program (default: the static member in --bin)")
    parser.add_argument("--threads", type=int, default=min(4, len(os.sched_getaffinity(0))), help="per proxy (default: %(default)s)")
    parser.add_argument("--only", choices=SHAPES, action="append", help="connections x streams; may be repeated")
    return parser.parse_args()


def main() -> None:
    options = parse_arguments()
    bench.require_program(options.bin / "gatehouse-bench")
    os.environ.pop("GATEHOUSE_PROXY", None)  # it would replace the programs below
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-bench-")))
        [member] = stack.enter_context(cluster.EtcdCluster(1, directory / "member", ["--log-level=error"],
                                                           kind=options.member or bench.shipped(options))).members
        bench.load(options, member, "get", f"--keys={KEYS}", "--requests=1")

        def start(name: str, program: str) -> bench.Server:
            flags = [] if bench.is_etcd(name) else ["--mirror-by-use=false", f"--threads={options.threads}"]
            proxy = cluster.Proxy([member.endpoint], program, flags=flags)
            proxy.environment["GOMAXPROCS"] = str(options.threads)
            stack.enter_context(proxy)
            return bench.Server(re.sub("^etcd", "etcd grpc-proxy", name), proxy.endpoint, [proxy.process.pid])

        peer, program = bench.peer(options.vs)
        haproxy, nginx = stack.enter_context(load_balancers.running(member.endpoint, options.threads, directory))
        proxies = [start(OURS, bench.shipped(options, OURS)), haproxy, nginx, start(program if peer == OURS else peer, program)]
        loads = {}
        for shape in options.only or SHAPES:
            rounds = paired.by_turns(proxies, options.rounds, functools.partial(measure, options, shape, member))
            loads[f"Get, {shape.replace('x', ' × ')}"] = {proxy.name: each for proxy, each in zip(proxies, rounds)}
    verdicts = [bench.verdict(f"{load}, CPU relative to HAProxy", spread.ratio(servers[OURS], servers[haproxy.name], spread.CPU),
                              MAX_CPU_TO_HAPROXY, False) for load, servers in loads.items()]
    facts = [f"{options.rounds} alternating rounds of {options.seconds:g} s; {KEYS:,} keys of 256 bytes; {options.threads} threads per proxy"]
    bench.finish(publish.FORWARDED, facts, [*spread.table(loads), "", *verdicts], options.record)


if __name__ == "__main__":
    main()
