#!/usr/bin/env tests/python
"""Measures and records the tables of docs/reference/performance.md. Needs a clean work tree and an idle machine.

A failed part does not stop the others.
"""

import argparse
import os
import shlex
import subprocess
import sys
import time

from tests.bench import side_by_side as bench

# The command, and the flags that --smoke adds.
PARTS = {
    "writes": ("write_cost.py --rounds 3 --seconds 5", ""),
    "kubernetes": ("kubernetes.py --rounds 3 --seconds 10", "--rate 50"),
    "member": ("member.py --starts 3 --rounds 1 --seconds 2 --only '^put, 1|linearizable, 1|REST|range|events|large'",
               "--starts 1 --many 1000"),
    "cluster": ("three_members.py --rounds 3 --seconds 2 --times 30 --only 'put, 64|linearizable, 16|failover'", "--times 1"),
    "etcd-tool": ("etcd_benchmark.py --rounds 3 --scale 0.2", "--scale 0.01"),
    "proxy": ("proxy_default.py --rounds 3 --seconds 1", "--only '^Get, 1 |REST put'"),
    "default-reads": ("default_reads.py --rounds 3 --seconds 2", "--only '20 keys'"),
    "mirrors": ("proxy_mirror.py --rounds 3 --seconds 2 --only '^get, lin|range'", ""),
    "caching": ("proxy_cache.py --scenarios reads watches --seconds 15", "--warm-up 1"),
    "distance": ("proxy_distance.py", "--only ^get"),
    "neighbor": ("neighbors.py p99-puts p99-*lists p99-logins leases-puts leases-*lists leases-logins", ""),
    "fleet": ("fleet.py", "--at-rest bundle:10 consul:10"),
    "dns": ("dns_rate.py --rounds 3", ""),
    "large-fleet": ("large_fleet.py", "--hosts 10"),
    "lost-host": ("lost_host.py", ""),
    "backup": ("recovery_point.py", ""),
    "tls": ("tls.py --rounds 3 --seconds 1", ""),
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(PARTS)} (default: all)")
    parser.add_argument("--bin", default=bench.ROOT / "build/release/bin", help="where the programs are (default: build/release/bin)")
    parser.add_argument("--smoke", action="store_true", help="only check that the scripts run, with tiny sizes, and record nothing")
    options = parser.parse_args()
    if unknown := [part for part in options.parts if part not in PARTS]:
        parser.error(f"unknown part {unknown[0]}; choose from {', '.join(PARTS)}")
    if not options.smoke:
        bench.require_clean_tree()
    outcomes, failed, began = [], False, time.monotonic()
    for part in options.parts or PARTS:
        command, tiny = PARTS[part]
        script, *flags = shlex.split(f"{command} --rounds 1 --seconds 0.2 {tiny}" if options.smoke else f"{command} --record")
        print(f"==== {part}", flush=True)
        part_began = time.monotonic()
        # Unlike run(), Popen does not kill the script on Ctrl-C, so the script can remove its data.
        status = subprocess.Popen([sys.executable, "-B", bench.HERE / script, "--bin", os.path.relpath(options.bin, bench.ROOT), *flags],
                                  cwd=bench.ROOT).wait()
        failed |= status != 0
        outcomes.append(f"{part:12}{time.monotonic() - part_began:6.0f} s  {'FAILED' if status else 'ok'}")
        print(outcomes[-1], flush=True)
    print("", *outcomes, f"{'total':12}{time.monotonic() - began:6.0f} s", sep="\n")
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
