#!/usr/bin/env tests/python
"""gatehouse-proxy with default flags, beside HAProxy and `etcd grpc-proxy`, in front of one member of ours and one of etcd.

The client speaks clear text, and the member requires mutual TLS. Only the proxy's CPU counts. The row "forwarding" is
gatehouse-proxy with --mirror-by-use=false.
"""

import argparse
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time

from tests.bench import load_balancers, paired, publish, spread
from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster

OURS, FORWARDING, RELEASE = "gatehouse-proxy", "forwarding", "latest release"
MESSAGES = "Messages to the member per operation"
WARM_UP_S = 3  # in which forwarded reads pay for a mirror
MAX_LOSS = 0.10


@dataclasses.dataclass(frozen=True)
class Load:
    words: str  # for gatehouse-bench
    writes_elsewhere: bool = False

    @property
    def rest(self) -> bool:
        return self.words.startswith("rest-")


# Writes come last, and have keys of their own, so that they do not make the readers' mirror costly.
LOADS = {
    "Get, 1 × 1": Load("get -c1 -s1 --no-fill"),
    "Get, 64 × 1": Load("get -c64 -s1 --no-fill"),
    "Get, 16 × 16": Load("get -c16 -s16 --no-fill"),
    "Get, 16 × 16, beside writes": Load("get -c16 -s16 --no-fill", writes_elsewhere=True),
    "Serializable get, 16 × 16": Load("get -c16 -s16 --no-fill --serializable"),
    "List of 100 keys, 16 × 1": Load("range -c16 -s1 --no-fill"),
    "REST get, 64 × 1": Load("rest-get -c64 -s1 --no-fill"),
    "Put, 64 × 1": Load("put -c64 -s1 --prefix=written/"),
    "REST put, 64 × 1": Load("rest-put -c64 -s1 --prefix=written/"),
}
Table = dict[str, dict[str, list[spread.Figures]]]  # by load, then by proxy


def messages(member: cluster.Member) -> float:
    _, page = cluster.http_get(member.health_port, "/metrics")
    return sum(map(float, re.findall(rb"(?m)^grpc_server_msg_received_total\S* (\S+)$", page)))


class Setup(contextlib.ExitStack):
    """A member with 10,000 keys, and the proxies in front of it."""

    def __init__(self, options: argparse.Namespace, program: str) -> None:
        super().__init__()
        self.options = options
        self.program = program
        self.proxies: list[bench.Server] = []

    def start(self) -> None:
        directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="gatehouse-bench-")))
        self.tls = certificates.make(directory)
        flags = ["--log-level=error", "--quota-backend-bytes=8000000000"]
        [self.member] = self.enter_context(cluster.EtcdCluster(1, directory / "member", flags, self.tls, self.program)).members
        bench.load(self.options, self.member, "get", "--requests=1", *bench.tls_flags(self.tls))
        ours, threads = bench.shipped(self.options, OURS), f"--threads={self.options.threads}"
        self.add_proxy(OURS, ours, threads)
        self.add_proxy(FORWARDING, ours, threads, "--mirror-by-use=false")
        if self.options.release:
            self.add_proxy(RELEASE, self.options.release, threads)
        self.proxies.append(self.enter_context(load_balancers.haproxy(self.member.endpoint, self.tls, self.options.threads, directory)))
        name, etcd = bench.peer(None)
        self.add_proxy(name.replace("etcd", "etcd grpc-proxy"), etcd)

    def add_proxy(self, name: str, program: str, *flags: str) -> None:
        proxy = cluster.Proxy([self.member.client_url], program, flags=[*bench.tls_flags(self.tls), *flags])
        proxy.environment["GOMAXPROCS"] = str(self.options.threads)
        self.enter_context(proxy)
        self.proxies.append(bench.Server(name, proxy.endpoint, [proxy.process.pid]))

    def start_writer(self, stack: contextlib.ExitStack) -> None:
        """200 puts per second to keys that no proxy reads."""
        writer = subprocess.Popen([self.options.bin / "gatehouse-bench", "put", "-c1", "-s1", "--interval=5ms", "--duration=1h",
                                   "--prefix=written/", f"--endpoint={self.member.client_url}", *bench.tls_flags(self.tls)],
                                  stdout=subprocess.DEVNULL)
        stack.callback(writer.wait)
        stack.callback(writer.kill)

    def measure(self, load: Load, proxy: bench.Server) -> spread.Figures:
        words = [*load.words.split(), f"--endpoint={proxy.url}", "--warm-up=0s"]
        bench.run(self.options, *words, f"--duration={bench.WARM_UP_MS}ms")
        before = messages(self.member)
        [result] = bench.run(self.options, *words, f"--pid={proxy.pids[0]}")["targets"][0]["rounds"]
        return {**spread.of_load(result), MESSAGES: (messages(self.member) - before) / result["completed"]}

    def compare(self, load: Load) -> dict[str, list[spread.Figures]]:
        proxies = [each for each in self.proxies if not (load.rest and bench.is_etcd(each.name))]  # etcd's proxy has no REST
        with contextlib.ExitStack() as stack:
            if load.writes_elsewhere:
                self.start_writer(stack)
            for proxy in proxies:
                if proxy.name in (OURS, RELEASE) and "put" not in load.words:
                    bench.run(self.options, *load.words.split(), f"--endpoint={proxy.url}",
                              f"--duration={min(WARM_UP_S, 4 * self.options.seconds):g}s")
            rounds = paired.by_turns(proxies, self.options.rounds, functools.partial(self.measure, load))
        return {proxy.name: each for proxy, each in zip(proxies, rounds, strict=True)}


def verdicts(member: str, table: Table) -> list[str]:
    lines = []
    if bench.is_etcd(member) and (gets := table.get("Get, 16 × 16")):
        lines += [bench.verdict(f"{member}, concurrent gets, {what}", spread.ratio(gets[OURS], gets[FORWARDING], column), *target)
                  for what, column, target in (("rate relative to forwarding", spread.RATE, (5, True)),
                                               ("messages relative to forwarding", MESSAGES, (0.05, False)))]
    for load, ours in (("Get, 64 × 1", FORWARDING), ("Put, 64 × 1", OURS)):
        if proxies := table.get(load):
            haproxy = next(rounds for name, rounds in proxies.items() if name.startswith("HAProxy"))
            lines.append(bench.verdict(f"{member}, {load}, {ours}, CPU relative to HAProxy",
                                       spread.ratio(proxies[ours], haproxy, spread.CPU), 0.5, False))
    return lines


def losses(member: str, table: Table) -> list[str]:
    """The figures that are more than MAX_LOSS worse than the latest release's."""
    lines = []
    for load, proxies in table.items():
        for column in proxies[OURS][0]:
            ratio = spread.ratio(proxies[OURS], proxies[RELEASE], column)
            if ratio < 1 - MAX_LOSS if column == spread.RATE else ratio > 1 + MAX_LOSS:
                lines.append(f"- LOSS: {member}, {load}, {column}: {ratio:.2f} times the latest release's")
    return lines


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--threads", type=int, default=min(4, len(os.sched_getaffinity(0))), help="per proxy (default: %(default)s)")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the loads whose names match")
    parser.add_argument("--release", nargs="?", const="", metavar="PROGRAM",
                        help="also measure the latest release's proxy, which is built unless given, and mark every loss over 10%%")
    options = parser.parse_args()
    if options.release == "":
        built = subprocess.check_output([bench.ROOT / "tests/compatibility/previous_release", "archived"], text=True)
        options.release = f"{built.strip()}/{OURS}"
    return options


def main() -> None:
    options = parse_arguments()
    bench.require_program(options.bin / "gatehouse-bench")
    os.environ.pop("GATEHOUSE_PROXY", None)  # it would replace the programs below
    rows: Table = {}
    remarks = []
    for member, program in (("gatehouse-member", bench.shipped(options)), bench.peer(None)):
        with Setup(options, program) as setup:
            setup.start()
            table = {}
            for name, load in LOADS.items():
                if re.search(options.only, name):
                    print(f"{time.strftime('%T')} {member}: {name}", file=sys.stderr)
                    table[name] = setup.compare(load)
        rows |= {f"{member} | {name}": proxies for name, proxies in table.items()}
        remarks += verdicts(member, table) + (losses(member, table) if options.release else [])
    head, rule, *body = spread.table(rows, "Member | Workload")
    facts = [f"{options.rounds} alternating rounds of {options.seconds:g} s; 10,000 keys of 256 bytes; {options.threads} threads per proxy"]
    bench.finish(publish.PROXY, facts, [head, f"|---{rule}", *body, "", *remarks], options.record)


if __name__ == "__main__":
    main()
