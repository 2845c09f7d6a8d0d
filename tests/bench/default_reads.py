#!/usr/bin/env tests/python
"""What 256 concurrent default reads cost a member through a proxy with default flags, relative to forwarding each of them.

Every round starts a new proxy, so its first reads count too, unless the load is of mirrored keys.
"""

import argparse
import dataclasses
import functools
import os
import re
import sys
import time

from tests.bench import paired, publish, spread
from tests.bench import side_by_side as bench
from tests.lib import cluster, etcd_grpc

LARGE, SMALL = ("--prefix=large/", 300_000), ("--prefix=small/", 10_000)
FLAGS = {"default": (), "forwarding": ("--mirror-by-use=false",)}
MIRROR_TIMEOUT_S = 60


@dataclasses.dataclass(frozen=True)
class Load:
    words: str  # for gatehouse-bench
    target: float  # of etcd's CPU per read
    mirrored: bool = False
    users: bool = False


# Those with users come last, because authentication stays on.
LOADS = {
    "Gets of 20 keys in a directory of 300,000": Load(f"get {LARGE[0]} --keys=20", 0.1),
    "Gets of 10,000 keys in that directory": Load(f"get {LARGE[0]} --keys=10000", 0.25),
    "Gets of all 300,000 keys": Load(f"get {LARGE[0]} --keys={LARGE[1]}", 0.25),
    "Gets of a mirrored directory of 10,000 keys": Load(f"get {SMALL[0]}", 0.25, mirrored=True),
    "Lists of 100 mirrored keys": Load(f"range {SMALL[0]}", 0.25, mirrored=True),
    "Gets of all 300,000 keys, with users and no `--user`": Load(f"get {LARGE[0]} --keys={LARGE[1]}", 0.25, users=True),
}


def log_in(member: cluster.Member) -> str:
    """Enables authentication, and returns the token of a user who may read the large directory."""
    for command in ("user add root:pw", "user add app:pw", "role add app", "role grant-permission app read large/ --prefix",
                    "user grant-role app app", "auth enable"):
        cluster.ctl(member, *command.split())
    response = etcd_grpc.Client(member.endpoint).call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="app", f2="pw"))
    return bytes(etcd_grpc.one(response.fields, 2)).decode()


def await_mirror(proxy: cluster.Proxy) -> None:
    client = etcd_grpc.Client(proxy.endpoint)

    def is_mirrored() -> bool:
        client.range("small/", "small0", serializable=True)
        return b'"serving"' in cluster.http_get(proxy.port, "/debug/mirrors")[1]
    cluster.wait_for(is_mirrored, "the mirror", MIRROR_TIMEOUT_S)
    client.close()


def measure(options: argparse.Namespace, member: cluster.Member, load: Load, token: list[str], side: str) -> spread.Figures:
    with cluster.Proxy([member.endpoint], bench.shipped(options, "gatehouse-proxy"), flags=FLAGS[side]) as proxy:
        if load.mirrored and side == "default":
            await_mirror(proxy)
        report = bench.run(options, *load.words.split(), *token, "-c16", "-s16", "--no-fill", "--warm-up=0s",
                           f"--endpoint={proxy.url}", f"--pid={member.process.pid}")
    return spread.of_load(report["targets"][0]["rounds"][0])


def compare(options: argparse.Namespace, name: str, program: str) -> tuple[list[str], list[str]]:
    """Returns the table's rows, and the verdicts."""
    rows, verdicts, token = [], [], []
    with cluster.EtcdCluster(1, flags=["--log-level=error", "--unsafe-no-fsync"], kind=program) as members:
        for prefix, keys in (LARGE, SMALL):
            bench.load(options, members[0], "get", prefix, f"--keys={keys}", "--requests=1")
        for title, load in LOADS.items():
            if not re.search(options.only, title):
                continue
            print(f"{time.strftime('%T')} {name}: {title}", file=sys.stderr)
            if load.users:
                token = [f"--token={log_in(members[0])}"]
            ours, forwarded = paired.by_turns(list(FLAGS), options.rounds, functools.partial(measure, options, members[0], load, token))
            cpu, rate = (spread.ratio(ours, forwarded, column) for column in (spread.CPU, spread.RATE))
            rows.append(f"| {name} | {title} | {spread.cell([each[spread.CPU] for each in ours])} | {cpu:.2f} | {rate:.1f} |")
            if bench.is_etcd(name):
                verdicts.append(bench.verdict(f"{name}, {title}, CPU", cpu, load.target, at_least=False))
            elif load.words.startswith("get"):
                verdicts.append(bench.verdict(f"{name}, {title}, rate", rate, 1.5, at_least=True))
    return rows, verdicts


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--only", default="", metavar="REGEX", help="only the loads whose names match")
    options = parser.parse_args()
    bench.require_program(options.bin / "gatehouse-bench")
    os.environ.pop("GATEHOUSE_PROXY", None)  # it would replace the program
    results = [compare(options, *member) for member in (bench.peer(None), ("gatehouse-member", bench.shipped(options)))]
    head = ["| Member | Workload | Member's CPU per read, µs | Relative to forwarding | Rate relative to forwarding |",
            "|---|---|---:|---:|---:|"]
    lines = [*head, *(row for rows, _ in results for row in rows), "", *(verdict for _, verdicts in results for verdict in verdicts)]
    bench.finish(publish.DEFAULT_READS, [f"{options.rounds} alternating rounds of {options.seconds:g} s; values of 256 bytes"], lines,
                 options.record)


if __name__ == "__main__":
    main()
