#!/usr/bin/env tests/python
"""Conditional updates with periodic compaction, compared with etcd.

    tests/bench/sustained.py one     one member
    tests/bench/sustained.py three   three members, with mutual TLS on the client and peer ports
    tests/bench/sustained.py long    memory and file sizes of one Gatehouse member over --minutes

Bytes written are those of the whole block device, so nothing else should use it.
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import sys
import time
from collections.abc import Iterator

from tests.bench import publish
from tests.bench import side_by_side as bench
from tests.bench.target import Target, running
from tests.lib import cluster

COMPACTION_INTERVAL_S = 15
SECTOR_BYTES = 512
PERIODS = 5


def run_load(options: argparse.Namespace, target: Target, *words: str) -> dict[str, float]:
    report = bench.run(options, *words, f"--keys={options.keys}", "--value-size=1024", *target.flags([target.leader()]))
    return report["targets"][0]["median"]


@contextlib.contextmanager
def filled_cluster(options: argparse.Namespace, program: str, size: int) -> Iterator[Target]:
    with running(program, size, options.directory) as target:
        bench.show_progress(f"{program}: writing {options.keys:,} keys")
        run_load(options, target, "get", "--requests=100")
        os.sync()
        yield target


def device_bytes_written(directory: pathlib.Path) -> int:
    device = directory.stat().st_dev
    counters = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if not counters.exists():
        sys.exit(f"{directory} is not on a block device: choose another --directory")
    return int(counters.read_text().split()[6]) * SECTOR_BYTES


def sizes_mb(member: cluster.Member) -> list[float]:
    """Anonymous memory, database file and WAL."""
    heap = int(re.findall(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{member.process.pid}/status").read_text())[0]) * 1024
    wal = 0
    for segment in (member.data_dir / "member/wal").iterdir():
        with contextlib.suppress(FileNotFoundError):
            wal += segment.stat().st_size
    return [size / 1e6 for size in (heap, (member.data_dir / "member/snap/db").stat().st_size, wal)]


def update(options: argparse.Namespace, target: Target, seconds: float) -> tuple[dict[str, float], list[list[float]]]:
    """Returns the load generator's figures, and the leader's sizes before each compaction."""
    leader, sizes = target.leader(), []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        load = pool.submit(run_load, options, target, "txn", "--no-fill", f"--duration={seconds:g}s", f"--pause-ms={options.pause_ms}")
        began = time.monotonic()
        while concurrent.futures.wait([load], COMPACTION_INTERVAL_S).not_done:
            bench.show_progress(f"updating: {time.monotonic() - began:.0f} of {seconds:g} s")
            sizes.append(sizes_mb(leader))
            target.post(leader, "/v3/kv/compaction", {"revision": target.status(leader)["header"]["revision"]})
        return load.result(), sizes


def measure(options: argparse.Namespace, program: str, size: int) -> dict[str, float]:
    with filled_cluster(options, program, size) as target:
        before = device_bytes_written(options.directory)
        figures, _ = update(options, target, options.seconds)
        written = device_bytes_written(options.directory) - before
        return {"Updates per second": figures["requests_per_s"], "p99.9 latency, ms": figures["p99_9_us"] / 1000,
                "CPU per update, µs": figures["server_cpu_us_each"],
                "Bytes written per update and member": written / size / (figures["requests_per_s"] * options.seconds)}


def compare(options: argparse.Namespace, size: int) -> list[str]:
    programs = bench.contestants(options)
    ours, theirs = (measure(options, program, size) for program in programs.values())
    return [f"| | {' | '.join(programs)} | ratio |", "|---|---:|---:|---:|",
            *(bench.row([name], [ours[name], theirs[name], ours[name] / theirs[name]]) for name in ours)]


def growth(options: argparse.Namespace) -> list[str]:
    with filled_cluster(options, bench.shipped(options), 1) as target:
        figures, sizes = update(options, target, options.minutes * 60)
    lines = [f"{figures['requests_per_s']:,.0f} updates per second. Each row has the highest samples of its period.", "",
             "| Minutes | Heap, MB | Database file, MB | WAL, MB |", "|---|---:|---:|---:|"]
    for period in range(PERIODS):
        samples = sizes[len(sizes) * period // PERIODS:len(sizes) * (period + 1) // PERIODS]
        label = f"{options.minutes * period / PERIODS:g} to {options.minutes * (period + 1) / PERIODS:g}"
        lines.append(bench.row([label], [max(column) for column in zip(*samples, strict=True)]))
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("run", choices=publish.SUSTAINED)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--keys", type=int, default=500_000, help="number of keys, each with a 1 KiB value")
    parser.add_argument("--minutes", type=int, default=20, help="length of the long run")
    parser.add_argument("--pause-ms", type=int, default=0, help="pause of each stream between updates, to limit the rate")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to measure")
    parser.set_defaults(seconds=60)
    options = parser.parse_args()
    bench.require_program(options.bin / "gatehouse-bench")
    lines = growth(options) if options.run == "long" else compare(options, 3 if options.run == "three" else 1)
    bench.show_progress(None)
    facts = [f"gatehouse-bench txn, 16 x 16, {options.keys:,} keys of 1 KiB, a compaction every {COMPACTION_INTERVAL_S} s"]
    bench.finish(publish.SUSTAINED[options.run], facts, lines, options.record)


if __name__ == "__main__":
    main()
