#!/usr/bin/env tests/python
"""How long clients wait over TLS, beside etcd: for a watch's events while others list, and for a command of the tool."""

import argparse
import contextlib
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster

ROWS = ("watch event, p50", "watch event, p99", "`get` by gatehousectl or etcdctl 3.7.1, both at our member")
COMMANDS = 20


def command_ms(program: pathlib.Path, member: cluster.Member, files: list[str]) -> float:
    began = time.monotonic()
    subprocess.run([program, f"--endpoints={member.client_url}", "get", "a", *files], check=True)
    return (time.monotonic() - began) * 1000


def event_ms(member: cluster.Member, files: list[str], options: argparse.Namespace) -> list[float]:
    """p50 and p99."""
    load = [options.bin / "gatehouse-bench", f"--endpoint={member.client_url}", *files]
    lists = ["range", "-c", "16", "-s", "4", "--keys=1000", "--range-keys=1000", f"--duration={options.seconds + 3:g}s"]
    with subprocess.Popen([*load, *lists], stdout=subprocess.DEVNULL) as readers:
        time.sleep(1)
        events = bench.load(options, member, "watch", "-c1", "-s1", "--watchers=1", "--prefix=watched/", "--warm-up=1s", *files)
    if readers.returncode != 0:
        sys.exit("the lists failed")
    return [events["p50_us"] / 1000, events["p99_us"] / 1000]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    options = parser.parse_args()
    programs = bench.contestants(options)
    with contextlib.ExitStack() as stack:
        tls = certificates.make(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())))
        members = [stack.enter_context(cluster.EtcdCluster(1, None, ["--log-level=error"], tls, kind)).members[0]
                   for kind in programs.values()]
        files = bench.tls_flags(tls)
        # By turns, and before the loads, after which a server is busy for a while.
        tools = (options.bin / "gatehousectl", cluster.oracle_go_bin() / "etcdctl")
        commands = paired.by_turns(tools, COMMANDS * options.rounds, lambda tool: command_ms(tool, members[0], files))
        events = paired.by_turns(members, options.rounds, lambda member: event_ms(member, files, options))
    lines = [f"| ms | {' | '.join(programs)} |", "|---|---:|---:|"]
    percentiles = [[[each[row] for each in side] for side in events] for row in (0, 1)]
    for name, sides in zip(ROWS, [*percentiles, commands], strict=True):
        lines.append(bench.row([name], [statistics.median(side) for side in sides]))
    facts = [f"medians of {options.rounds} alternating rounds; events from the put on, while 16 x 4 clients list 1,000 keys"]
    bench.finish("Delays over TLS", facts, lines, options.record)


if __name__ == "__main__":
    main()
