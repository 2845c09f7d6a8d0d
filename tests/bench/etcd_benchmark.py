#!/usr/bin/env tests/python
"""etcd's own `benchmark` tool on three members, with the put and range cases of etcd's performance guide."""

import argparse
import base64
import pathlib
import re
import resource
import subprocess

from tests.bench import paired, publish, spread, target
from tests.bench import side_by_side as bench
from tests.lib import cluster

KEY = "rangekey"
ONE, MANY = ["--conns=1", "--clients=1"], ["--conns=100", "--clients=1000"]
PUT = ["put", "--key-size=8", "--sequential-keys", "--val-size=256"]
# Whether only the leader is addressed, the number of requests, and the arguments.
CASES = {
    "Put to the leader, 1 client": (True, 10_000, [*ONE, *PUT]),
    "Put to the leader, 1,000 clients": (True, 100_000, [*MANY, *PUT]),
    "Put to all members, 1,000 clients": (False, 100_000, [*MANY, *PUT]),
    "Linearizable range, 1 client": (False, 10_000, [*ONE, "range", KEY, "--consistency=l"]),
    "Serializable range, 1 client": (False, 10_000, [*ONE, "range", KEY, "--consistency=s"]),
    "Linearizable range, 1,000 clients": (False, 100_000, [*MANY, "range", KEY, "--consistency=l"]),
    "Serializable range, 1,000 clients": (False, 100_000, [*MANY, "range", KEY, "--consistency=s"]),
}


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(tool: pathlib.Path, three: target.Target, case: str, scale: float) -> spread.Figures:
    leader_only, total, words = CASES[case]
    total = max(200, round(total * scale))  # the tool prints no p99 for a few requests
    endpoints = ",".join(member.endpoint for member in ([three.leader()] if leader_only else three.members))
    pids = [member.process.pid for member in three.members]
    servers_before, tool_before = bench.cpu_seconds(pids), children_cpu_seconds()
    done = subprocess.run([tool, f"--endpoints={endpoints}", "--precise", *words, f"--total={total}"], capture_output=True, text=True,
                          timeout=600, check=False)
    rate, p99 = re.search(r"Requests/sec:\s*(\S+)", done.stdout), re.search(r"99% in (\S+) secs", done.stdout)
    if done.returncode or not rate or not p99 or "Error distribution" in done.stdout:
        raise RuntimeError(f"{case}: not every request succeeded:\n{done.stdout}{cluster.tail(done.stderr)}")
    return {spread.RATE: float(rate[1]), spread.P99: float(p99[1]) * 1000,
            spread.CPU: (bench.cpu_seconds(pids) - servers_before) / total * 1e6,
            "The tool's CPU, µs": (children_cpu_seconds() - tool_before) / total * 1e6}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--scale", type=float, default=1, help="factor for the guide's numbers of requests; --seconds does not apply")
    parser.add_argument("--directory", type=pathlib.Path, default=bench.ROOT / "build", help="on the disk to measure")
    options = parser.parse_args()
    tool = cluster.oracle_go_bin("benchmark") / "benchmark"
    version = re.findall(r"go\.etcd\.io/etcd/v3 v(\S+)", (tool.parent / "module/go.mod").read_text())[0]
    programs = bench.contestants(options)
    loads: dict[str, dict[str, list[spread.Figures]]] = {case: {name: [] for name in programs} for case in CASES}
    pair = {"key": base64.b64encode(KEY.encode()).decode(), "value": base64.b64encode(bytes(256)).decode()}
    for number, name in paired.turns(list(programs), options.rounds):
        with target.running(programs[name], 3, options.directory, plaintext=True) as three:
            three.post(three.leader(), "/v3/kv/put", pair)
            for case in CASES:
                bench.show_progress(f"round {number}, {name}: {case}")
                loads[case][name].append(measure(tool, three, case, options.scale))
    facts = [f"benchmark {version}; {options.rounds} alternating rounds on new clusters, with {options.scale:g} times the guide's requests"]
    bench.finish(publish.ETCD_TOOL, facts, spread.table(loads), options.record)


if __name__ == "__main__":
    main()
