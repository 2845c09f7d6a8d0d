#!/usr/bin/env tests/python
"""Puts to the leader of three members: at a fixed low rate, from one sequential writer, and saturated. The CPU of all members counts.

Each round starts a new cluster, so that the other server's heartbeats do not run during it.
"""

import argparse
import pathlib

from tests.bench import paired, publish, spread, target
from tests.bench import side_by_side as bench
from tests.lib import cluster

LOADS = {"fixed": (publish.FIXED_PUTS, ["-c1", "-s1", "--interval=5ms"]),
         "sequential": (publish.SEQUENTIAL_PUTS, ["-c1", "-s1"]),
         "saturated": (publish.SATURATED_PUTS, ["-c16", "-s16"])}
TARGETS = {publish.FIXED_PUTS: (spread.CPU, 0.28, False), publish.SEQUENTIAL_PUTS: (spread.RATE, 2.5, True)}


def raft_loop_us(member: cluster.Member) -> float:
    """The CPU time of the Raft loop so far, or 0 for a server that has no such thread."""
    for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        try:
            if (task / "comm").read_text() == "raft-0\n":
                return int((task / "schedstat").read_text().split()[0]) / 1000
        except (FileNotFoundError, ProcessLookupError):  # the thread has exited
            continue
    return 0


def measure(options: argparse.Namespace, three: target.Target, words: list[str]) -> tuple[spread.Figures, float]:
    """Also returns the CPU time of the leader's Raft loop per put."""
    leader = three.leader()
    first_revision, before_us = int(three.status(leader)["header"]["revision"]), raft_loop_us(leader)
    report = bench.run(options, "put", *words, "--no-fill", *three.flags([leader]))
    puts = int(three.status(leader)["header"]["revision"]) - first_revision
    return spread.of_load(report["targets"][0]["median"]), (raft_loop_us(leader) - before_us) / puts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--only", choices=LOADS, action="append", help="measure only this; may be repeated")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to measure")
    options = parser.parse_args()
    programs = bench.contestants(options)
    _, other = programs
    chosen = dict(LOADS[name] for name in options.only or LOADS)
    loads: dict[str, dict[str, list[spread.Figures]]] = {load: {name: [] for name in programs} for load in chosen}
    raft: dict[str, list[spread.Figures]] = {}
    for number, name in paired.turns(list(programs), options.rounds):
        with target.running(programs[name], 3, options.directory, plaintext=True) as three:
            for load, words in chosen.items():
                bench.show_progress(f"round {number}, {name}: {load}")
                figures, raft_us = measure(options, three, words)
                loads[load][name].append(figures)
                if load == publish.SATURATED_PUTS and raft_us:
                    raft.setdefault(name, []).append({"CPU per put, µs": raft_us})
    lines = [*spread.table(loads), ""]
    if raft:
        lines += [*spread.table({"The leader's Raft loop, saturated": raft}, "Thread"), ""]
    lines += [bench.verdict(f"{load}: {column}, relative to {other}", spread.ratio(loads[load][bench.OURS], loads[load][other], column), *wanted)
              for load, (column, *wanted) in TARGETS.items() if load in loads]
    facts = [f"{options.rounds} alternating rounds of {options.seconds:g} s on new clusters; 10,000 keys of 256 bytes"]
    bench.finish(publish.WRITES, facts, lines, options.record)


if __name__ == "__main__":
    main()
