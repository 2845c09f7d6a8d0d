#!/usr/bin/env tests/python
"""Fills one member until the disk is nearly full, then measures a restart, gets and puts. The data is removed afterwards.

size.py compares smaller databases with etcd, including compaction and defragmentation.
"""

import argparse
import json
import math
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import time

from tests.bench import publish, size, spread
from tests.bench import side_by_side as bench
from tests.lib import cluster

# Frequent snapshots keep the WAL short, although each entry of the fill holds 100 keys.
FLAGS = ["--log-level=error", f"--quota-backend-bytes={1 << 40}", "--snapshot-count=2000"]
MIN_STEP_GB, MAX_STEP_GB = 0.1, 4
DISK_PER_GB = 2.5  # at worst: the database, the WAL and preallocation


def fill(options: argparse.Namespace, member: cluster.Member) -> int:
    """Returns the number of keys. Checks the free space before each step, because other programs may use the disk too."""
    keys, began = 0, time.monotonic()
    while True:
        room_gb = shutil.disk_usage(member.data_dir).free / 1e9 - options.keep_free
        step_gb = min(MAX_STEP_GB, room_gb / DISK_PER_GB, options.gigabytes - keys / size.KEYS_PER_GB)
        if step_gb < MIN_STEP_GB:
            return keys
        written, keys = keys, keys + int(step_gb * size.KEYS_PER_GB)
        bench.load(options, member, "get", f"--keys={keys}", f"--fill-from={written}", size.VALUE, "--requests=1", "--warm-up=0s")
        print(f"about {keys / size.KEYS_PER_GB:.1f} GB after {time.monotonic() - began:.0f} s", file=sys.stderr)


def measure(options: argparse.Namespace, member: cluster.Member) -> list[str]:
    began = time.monotonic()
    keys = fill(options, member)
    if not keys:
        sys.exit(f"less than {MIN_STEP_GB} GB fits within --gigabytes and --keep-free in {options.directory}")
    fill_s = time.monotonic() - began
    print("restarting", file=sys.stderr)
    start_s = size.start_as(member, member.argv[0])
    figures = {"Database, GB": (member.data_dir / "member/snap/db").stat().st_size / 1e9,
               "The machine's RAM, GB": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 1e9,
               "Keys": keys, "Fill, s": fill_s, "Startup, s": start_s, "Heap per key, bytes": cluster.memory(member, "RssAnon") / keys}
    stored = json.loads(size.ctl(member, "get", "", "--from-key", "--limit=1", "-w", "json"))["count"]
    if stored != keys:
        raise RuntimeError(f"{stored} of {keys} keys exist after the restart")
    words = [f"--keys={keys}", size.VALUE, "--no-fill"]
    # With one seed, later rounds would read the keys that the first has brought into the page cache.
    loads = {f"{operation.title()}, 16 × 16": {bench.OURS: [
        spread.of_load(bench.load(options, member, operation, *words, f"--seed={first_seed + 2 * number}"))
        for number in range(options.rounds)]} for operation, first_seed in (("get", 2), ("put", 3))}
    return [f"| {' | '.join(figures)} |", "|" + "---:|" * len(figures), f"| {' | '.join(map(spread.number, figures.values()))} |", "",
            *spread.table(loads)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--gigabytes", type=float, default=math.inf, help="stop at about this size")
    parser.add_argument("--keep-free", type=float, default=8, help="GB that the fill leaves free; the puts use some (default: %(default)g)")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to fill")
    parser.set_defaults(rounds=3, seconds=2)
    options = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)  # so that the data is removed
    with (tempfile.TemporaryDirectory(prefix="bench-", dir=options.directory.resolve()) as directory,
          cluster.EtcdCluster(1, directory, FLAGS, kind=bench.shipped(options)) as running):
        lines = measure(options, running.members[0])
    bench.finish(publish.LARGEST, [f"one fill and restart, then {options.rounds} rounds of {options.seconds:g} s"], lines, options.record)


if __name__ == "__main__":
    main()
