#!/usr/bin/env python3
"""The highest rate of Kubernetes writes with p99 under 50 ms, on three members with mutual TLS (gatehouse-bench kubernetes)."""

import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import paired
import publish
import side_by_side as bench
import target

WANTED_RATIO = 10
SLOW_SYNC = bench.ROOT / "build/release/bin/slow_sync"
DISKS = {"local disk": [], "2 ms added to each sync": [str(SLOW_SYNC), "2000"]}


def search(options: argparse.Namespace, program: str, wrapper: Sequence[str], first_rate: float) -> float:
    with target.running(program, 3, options.directory, wrapper) as three, tempfile.NamedTemporaryFile() as report:
        subprocess.run([options.bin / "gatehouse-bench", "kubernetes", *three.flags(three.members), f"--rate={first_rate:.0f}",
                        f"--duration={options.seconds:g}s", f"--json={report.name}"], stdout=sys.stderr, check=True)
        return json.load(report)["targets"][0]["highest_rate"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--previous", help="the previous release's static member, for a third column")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to measure")
    options = parser.parse_args()
    bench.require_program(SLOW_SYNC)
    programs = bench.contestants(options) | dict([bench.peer(options.previous)] if options.previous else [])
    first_rates = {name: 500.0 if bench.is_etcd(name) else 8000.0 for name in programs}
    lines = [f"| Writes per second | {' | '.join(programs)} |", "|---|" + "---:|" * len(programs)]
    verdicts = []
    for disk, wrapper in DISKS.items():
        rates: dict[str, list[float]] = {name: [] for name in programs}
        for number, name in paired.turns(list(programs), options.rounds):
            print(f"{disk}, round {number}: {name}", file=sys.stderr)
            rates[name].append(search(options, programs[name], wrapper, first_rates[name]))
        lines += [f"| {disk} | {' | '.join(f'{statistics.median(each):,.0f}' for each in rates.values())} |",
                  f"| {disk}, range | {' | '.join(f'{min(each):,.0f} to {max(each):,.0f}' for each in rates.values())} |"]
        ours, theirs, *_ = rates.values()
        verdicts.append(bench.verdict(disk, paired.ratio(ours, theirs).median, WANTED_RATIO, True))
    facts = [f"medians of {options.rounds} alternating searches on new clusters, in steps of {options.seconds:g} s"]
    bench.finish(publish.KUBERNETES, facts, [*lines, "", *verdicts], options.record)


if __name__ == "__main__":
    main()
