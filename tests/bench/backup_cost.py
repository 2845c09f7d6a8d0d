#!/usr/bin/env tests/python
"""Put throughput with and without --backup-to DIR. Every round starts a new cluster, and the two sides alternate."""

import argparse
import functools
import json
import pathlib
import re
import statistics
import subprocess
import tempfile

from tests.bench.paired import by_turns, ratio
from tests.lib import cluster


def backup_metric(member: cluster.Member, name: str) -> float:
    page = cluster.http_get(member.health_port, "/metrics")[1].decode()
    return float(re.findall(rf"^gatehouse_backup_{name} (.*)", page, re.MULTILINE)[0])


def measure(options: argparse.Namespace, size: int, backup: bool) -> tuple[float, float]:
    """Puts per second, and the age of the backup when the load ends."""
    with tempfile.TemporaryDirectory(prefix="gatehouse-backup-cost-") as work, \
            tempfile.TemporaryDirectory(dir=options.backup_dir or work) as target:
        flags = ["--quota-backend-bytes=8000000000", *([f"--backup-to={target}"] if backup else [])]
        with cluster.EtcdCluster(size, work, flags, kind=options.bin / "gatehouse-member") as running:
            leader = next(each for each in running.members
                          if b"\netcd_server_is_leader 1" in cluster.http_get(each.health_port, "/metrics")[1])
            if backup:
                cluster.wait_for(lambda: all(backup_metric(each, "revision") for each in running.members), "the first snapshot")
            report = pathlib.Path(work, "report.json")
            subprocess.run([options.bench or options.bin / "gatehouse-bench", "put", "--endpoint", leader.endpoint,
                            "--duration", options.duration, "--json", report], check=True, stdout=subprocess.DEVNULL)
            age = min(backup_metric(each, "age_seconds") for each in running.members)
            return json.loads(report.read_text())["targets"][0]["rounds"][0]["requests_per_s"], age


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin")
    parser.add_argument("--bench", help="path of gatehouse-bench (default: in --bin)")
    parser.add_argument("--backup-dir", help="where to put the backup (default: on the members' disk)")
    parser.add_argument("--members", type=int, nargs="+", default=[1, 3])
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--duration", default="3s")
    options = parser.parse_args()
    print("| Members | Puts/s without backup | With backup | Ratio | Highest backup age |\n|---|---|---|---|---|")
    for size in options.members:
        sides = by_turns([False, True], options.rounds, functools.partial(measure, options, size))
        off, on = ([rate for rate, _ in side] for side in sides)
        print(f"| {size} | {statistics.median(off):,.0f} | {statistics.median(on):,.0f} | {ratio(on, off)} "
              f"| {max(age for _, age in sides[1]):.1f} s |", flush=True)


if __name__ == "__main__":
    main()
