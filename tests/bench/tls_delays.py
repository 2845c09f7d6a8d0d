#!/usr/bin/env python3
"""How long clients wait over TLS, beside etcd: for a watch's events while others list, and for a command of the tool."""

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

import side_by_side as bench

import certificates
import cluster

ROWS = ("watch event, p50", "watch event, p99", "`get` by gatehousectl or etcdctl, both at our member")
COMMANDS = 20


def one_round(member: cluster.Member, tool: list[str], tls: certificates.Certificates,
              options: argparse.Namespace) -> list[float]:
    """As ROWS, in ms."""
    files = [f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}"]
    began = time.monotonic()
    for _ in range(COMMANDS):
        subprocess.run([*tool, "get", "a", *files], check=True)
    command_ms = (time.monotonic() - began) * 1000 / COMMANDS

    load = [options.bin / "gatehouse-bench", f"--endpoint={member.client_url}", *files]
    report = member.directory / "report.json"
    lists = ["range", "-c", "16", "-s", "4", "--keys=1000", "--range-keys=1000", f"--duration={options.seconds + 3:g}s"]
    with subprocess.Popen([*load, *lists], stdout=subprocess.DEVNULL) as readers:
        time.sleep(1)
        subprocess.run([*load, "watch", "-c", "1", "-s", "1", "--watchers=1", "--prefix=watched/",
                        f"--duration={options.seconds:g}s", f"--json={report}"], stdout=subprocess.DEVNULL, check=True)
    if readers.returncode != 0:
        sys.exit("the lists failed")
    events = json.loads(report.read_text())["targets"][0]["median"]
    return [events["p50_us"] / 1000, events["p99_us"] / 1000, command_ms]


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
        tools = [[str(program), f"--endpoints={members[0].client_url}"]
                 for program in (options.bin / "gatehousectl", cluster.oracle_go_bin() / "etcdctl")]
        rounds = [[one_round(member, tool, tls, options) for member, tool in zip(members, tools, strict=True)]
                  for _ in range(options.rounds)]
    lines = [f"| ms | {' | '.join(programs)} |", "|---|---:|---:|"]
    for row, name in enumerate(ROWS):
        ours, theirs = (statistics.median(each[side][row] for each in rounds) for side in (0, 1))
        lines.append(f"| {name} | {ours:,.1f} | {theirs:,.1f} |")
    facts = [f"medians of {options.rounds} alternating rounds; events from the put on, while 16 x 4 clients list 1,000 keys"]
    bench.finish("Delays over TLS", facts, lines, options.record)


if __name__ == "__main__":
    main()
