#!/usr/bin/env tests/python
"""Runs typical requests through instrumented programs, which write their profiles when they exit (packaging/optimize)."""

import argparse
import pathlib
import subprocess

from tests.bench import side_by_side as bench
from tests.bench import target
from tests.lib import cluster

LOADS = ["put -c1 -s1", "put", "txn", "get", "get -c64 -s1 --serializable", "range -s1 --range-keys=1000", "count -s1",
         "watch -s1 --watchers=1000", "lease-keepalive", "rest-get", "rest-put"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, help="the directory of gatehouse-member and gatehouse-proxy")
    bench.add_options(parser)
    parser.set_defaults(seconds=0.5)
    options = parser.parse_args()
    options.programs = options.programs.resolve()
    program = str(options.programs / "gatehouse-member")
    with target.running(program, 3, bench.ROOT / "build") as three:
        subprocess.run([options.bin / "gatehouse-bench", "kubernetes", *three.flags(three.members), "--rate=2000", "--no-search",
                        "--lease-ttl=5"], check=True)
        for member in three.members:
            bench.run(options, "get", *three.flags([member]))
        for member in three.members:
            member.stop()
    with target.running(program, 1, bench.ROOT / "build") as one:
        member = one.members[0]
        bench.run(options, "get", *one.flags([member]))
        for load in LOADS:
            bench.run(options, *load.split(), "--no-fill", *one.flags([member]))
        for flags in ([], ["--mirror=gatehouse-bench/"]):
            proxy = cluster.Proxy([member.endpoint], options.programs / "gatehouse-proxy", member.data_dir.parent, flags).start()
            try:
                for load in LOADS:
                    bench.run(options, *load.split(), "--no-fill", f"--endpoint={proxy.endpoint}")
            finally:
                proxy.stop()
        member.stop()
        member.start()
        member.stop()


if __name__ == "__main__":
    main()
