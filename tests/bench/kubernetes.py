#!/usr/bin/env tests/python
"""The Kubernetes workload (gatehouse-bench kubernetes) on three members with mutual TLS: CPU and p99 at a fixed rate.

With --search: the highest rate with p99 under 50 ms, with a compaction every five seconds. That threshold varies widely between runs.
"""

import argparse
import json
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Sequence

from tests.bench import paired, publish, spread, target
from tests.bench import side_by_side as bench

SLOW_SYNC = bench.ROOT / "build/release/bin/slow_sync"
DISKS = {"local disk": [], "2 ms added to each sync": [str(SLOW_SYNC), "2000"]}


def run(options: argparse.Namespace, program: str, wrapper: Sequence[str], *flags: str) -> dict:
    with target.running(program, 3, options.directory, wrapper) as three, tempfile.NamedTemporaryFile() as report:
        subprocess.run([options.bin / "gatehouse-bench", "kubernetes", *three.flags(three.members), *flags,
                        f"--duration={options.seconds:g}s", f"--json={report.name}"], stdout=sys.stderr, check=True)
        return json.load(report)["targets"][0]


def search(options: argparse.Namespace, name: str, program: str, wrapper: Sequence[str]) -> spread.Figures:
    return {"Writes per second": run(options, program, wrapper, f"--rate={500 if bench.is_etcd(name) else 8000}")["highest_rate"]}


def fixed_rate(options: argparse.Namespace, name: str, program: str, wrapper: Sequence[str]) -> spread.Figures:
    [step] = run(options, program, wrapper, f"--rate={options.rate}", "--no-search", "--compaction-interval=5m")["steps"]
    if step["result"] not in ("sustained", "too slow"):  # "too slow" keeps up, but with p99 over 50 ms
        raise RuntimeError(f"{name} did not sustain --rate={options.rate}: {step['result']}")
    return {"CPU per write, µs": step["server_cpu_us_each"],
            **{f"{kind.title()} p99, ms": step[f"{kind}_p99_us"] / 1000 for kind in ("write", "event")}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--rate", type=int, default=300, help="writes per second (default: %(default)s)")
    parser.add_argument("--search", action="store_true", help="find the highest rate instead, also with 2 ms added to each sync")
    parser.add_argument("--previous", help="the previous release's static member, as a third server")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to measure")
    options = parser.parse_args()
    if options.search:
        bench.require_program(SLOW_SYNC)
    programs = bench.contestants(options) | dict([bench.peer(options.previous)] if options.previous else [])
    measure, wrappers = (search, DISKS) if options.search else (fixed_rate, {f"{options.rate:,} writes per second": []})
    loads: dict[str, dict[str, list[spread.Figures]]] = {load: {name: [] for name in programs} for load in wrappers}
    for load, wrapper in wrappers.items():
        for number, name in paired.turns(list(programs), options.rounds):
            print(f"{load}, round {number}: {name}", file=sys.stderr)
            loads[load][name].append(measure(options, name, programs[name], wrapper))
    facts = [f"{options.rounds} alternating rounds on new clusters; {options.seconds:g} s at each rate"]
    bench.finish("Kubernetes, highest rate" if options.search else publish.KUBERNETES, facts, spread.table(loads), options.record)


if __name__ == "__main__":
    main()
