#!/usr/bin/env tests/python
"""Time and peak memory of `gatehousectl export` and `import`, for a tenth of the keys and for all of them."""

import argparse
import itertools
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from tests.lib import cluster

MAX_MEGABYTES = 256
MAX_GROWTH = 2  # of the time per key; it would be 10 if the time were quadratic


def entry(number: int) -> str:
    return f'{{"key":"/bench/objects/{number:09}","value":"{number:0256}"}}\n'


def measure(options: argparse.Namespace, keys: int) -> dict[str, tuple[float, float]]:
    """Seconds and megabytes of each command."""
    with tempfile.TemporaryDirectory(prefix="gatehouse-export-") as work, \
            cluster.EtcdCluster(1, work, kind=options.server or options.bin / "gatehouse-member") as running:
        def run(*words: str) -> tuple[float, float]:
            start = time.monotonic()
            tool = subprocess.Popen([options.bin.resolve() / "gatehousectl", "--endpoints", running.members[0].endpoint,
                                     "--command-timeout=60s", *words], cwd=work, env={"HOME": work}, stdout=subprocess.DEVNULL)
            _, status, usage = os.wait4(tool.pid, 0)
            if status != 0:
                sys.exit(f"{words[0]} failed")
            return time.monotonic() - start, usage.ru_maxrss * 1024 / 1e6

        with pathlib.Path(work, "in").open("w") as unsorted:
            unsorted.writelines(entry(number) for first in range(1000) for number in range(first, keys, 1000))
        results = {"import": run("import", "in", "--yes")}
        # As in a busy cluster, the exported revision is not the current one, which makes pages more expensive.
        revision = int(subprocess.check_output([options.bin / "gatehousectl", "--endpoints", running.members[0].endpoint, "put", "k", "v",
                                                "-wfields"], text=True).partition('"Revision" :')[2].split()[0]) - 1
        results["export"] = run("export", "/bench/", "out", f"--to-revision={revision}")
        results["import --prune, no changes"] = run("import", "out", "--prune", "--yes", f"--if-unchanged-since={revision}")
        with pathlib.Path(work, "out").open() as exported:
            if any(line != entry(number) for number, line in enumerate(itertools.islice(exported, 1, keys + 1))):
                sys.exit("the export differs from the imported keys")
        return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin")
    parser.add_argument("--server", help="etcd-3.7, or the path of a server (default: the member in --bin)")
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    small, large = measure(options, options.keys // 10), measure(options, options.keys)
    print(f"| Command | {options.keys // 10:,} keys | {options.keys:,} keys | Peak memory | Targets |\n|---|---|---|---|---|")
    for name, (seconds, megabytes) in large.items():
        met = megabytes < MAX_MEGABYTES and seconds < 10 * MAX_GROWTH * small[name][0]
        print(f"| {name} | {small[name][0]:.1f} s | {seconds:.1f} s | {megabytes:.0f} MB | {'met' if met else 'missed'} |")


if __name__ == "__main__":
    main()
