#!/usr/bin/env tests/python
"""The cost of the database's checksums against their budget. --vs names a gatehouse-member built without them."""

import argparse
import contextlib
import functools
import pathlib
import tempfile

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.bench.size import CPU, FLAGS, start_as
from tests.lib import cluster

# Name: the load, and the highest ratio of CPU time.
LOADS = {"get": (["get"], 1.05), "list": (["range", "-c16", "-s1", "--range-keys=1000"], 1.2), "put": (["put"], 1.05)}
STARTUP_RATIO = 1.2
BYTES_PER_KEY = 8


def restart(member: cluster.Member) -> float:
    start_as(member, member.argv[0])
    return bench.cpu_seconds([member.process.pid])


def cpu_us(options: argparse.Namespace, words: list[str], member: cluster.Member) -> float:
    return bench.load(options, member, *words, f"--keys={options.keys}", "--no-fill", "--warm-up=100ms")[CPU]


def report(name: str, sides: list[list[float]], budget: float) -> None:
    ratio = paired.ratio(*sides)
    print(bench.verdict(f"{name}, CPU ratio", ratio.median, budget, False), f"[{ratio}]", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=500_000)
    parser.add_argument("--vs", required=True)
    bench.add_options(parser)
    parser.set_defaults(rounds=15, seconds=0.5)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        work = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        members = [stack.enter_context(cluster.EtcdCluster(1, work / name, FLAGS, kind=program)).members[0]
                   for name, program in bench.contestants(options).items()]
        for member in members:
            bench.load(options, member, "get", f"--keys={options.keys}", "--requests=1")
        report("startup", paired.by_turns(members, options.rounds, restart), STARTUP_RATIO)
        for name, (words, budget) in LOADS.items():
            report(name, paired.by_turns(members, options.rounds, functools.partial(cpu_us, options, words)), budget)
            if name == "get":  # by now the allocator has returned what the startup freed
                ours, theirs = (cluster.memory(member, "RssAnon") / options.keys for member in members)
                print(bench.verdict("additional bytes per key", ours - theirs, BYTES_PER_KEY, False), flush=True)


if __name__ == "__main__":
    main()
