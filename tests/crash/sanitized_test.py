#!/usr/bin/env tests/python
"""Three members and a proxy, built with a sanitizer, under random faults and the checked load of cluster_test.py.

Leases, compaction, Raft snapshots, backup, hash checks and a mirror are active, and metrics must show that each ran. Every
process ends with SIGTERM, which checks shutdown and leaks. A sanitizer report from any process fails the test, even if that
process was killed later. The seed chooses the faults and requests, but not their timing.
"""

import argparse
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import time

from tests.crash import support
from tests.crash.cluster_test import HERE, PROXY_FLAGS, Faults, Wrong, wait_healthy
from tests.lib import cluster, network, seeds

TIMEOUT_S = 120
SNAPSHOT_ENTRIES = 50
MEMBER_FLAGS = [
    "--heartbeat-interval=60", "--election-timeout=600", "--threads=2",
    f"--snapshot-count={SNAPSHOT_ENTRIES}", f"--snapshot-catchup-entries={SNAPSHOT_ENTRIES}",
    "--backup-snapshot-interval=3s", "--backup-retention=6s", "--compaction-batch-limit=50",
    "--corrupt-check-time=1s", "--compact-hash-check-time=1s",
    "--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true,LeaseCheckpoint=true",
]
# These replace the caller's settings, which could hide a report.
SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": "detect_leaks=1:detect_stack_use_after_return=1:handle_abort=1",
    "LSAN_OPTIONS": "",
    "UBSAN_OPTIONS": "print_stacktrace=1",
    "TSAN_OPTIONS": f"second_deadlock_stack=1:suppressions='{cluster.ROOT}/tests/tsan/suppressions.txt'",
}
REPORT = re.compile(r"Sanitizer|runtime error:|CHECK failed")
# Each must be positive in some process at some time.
ACTIVITY = {
    "etcd_network_snapshot_receive_success", "etcd_debugging_mvcc_db_compaction_keys_total",
    "etcd_debugging_lease_renewed_total", "etcd_debugging_server_lease_expired_total",
    "etcd_mvcc_hash_rev_duration_seconds_count", "gatehouse_backup_revision",
    'gatehouse_proxy_cache_requests_total{result="hit"}', "gatehouse_proxy_watch_events_out_total",
}
REVISION = "etcd_debugging_mvcc_current_revision"


def terminate(node: network.Node) -> None:
    node.check_alive()
    expected = -signal.SIGTERM if isinstance(node, network.Member) else 0
    if (code := node.stop(TIMEOUT_S)) != expected:
        raise Wrong(f"{node.name} exited with {code} after SIGTERM")


class Scenario(Faults):
    """Waits for progress between faults, so that a slow machine takes longer but covers the same code."""

    def __init__(self, net: network.Network, members: list[network.Member], proxy: network.Proxy, seed: int) -> None:
        super().__init__(net, members, [proxy], random.Random(seed))
        self.nodes: list[network.Node] = [*members, proxy]
        self.peaks: dict[str, float] = {}

    def peak(self, name: str) -> float:
        """The highest value so far of the series with this prefix. It outlasts restarts, which reset counters."""
        return max((value for series, value in self.peaks.items() if series.startswith(name)), default=0)

    def scrape(self) -> None:
        for node in self.nodes:
            if node.process.returncode != -signal.SIGKILL:
                node.check_alive()
                for series, value in node.metrics().items():
                    self.peaks[series] = max(value, self.peaks.get(series, 0))

    def wait_for_metric(self, name: str, least: float) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while self.peak(name) < least:
            if time.monotonic() > deadline:
                raise Wrong(f"{name} reached only {self.peak(name):.0f} of {least:.0f} in {TIMEOUT_S} s")
            time.sleep(0.2)  # a scrape is expensive under a sanitizer
            self.scrape()

    def wait_for_writes(self, count: int) -> None:
        self.scrape()
        self.wait_for_metric(REVISION, self.peak(REVISION) + count)

    def fall_behind(self) -> str:
        member = self.victim()
        member.kill()
        self.wait_for_writes(4 * SNAPSHOT_ENTRIES)
        return f"{member.name} down until it needs a snapshot"

    def restart(self) -> str:
        member = self.victim()
        for node in (member, *self.proxies):
            terminate(node)
            node.spawn()
        return f"SIGTERM of {member.name} and the proxy"

    def run(self, rounds: int) -> None:
        began, choose = time.monotonic(), self.random.choice
        self.wait_for_writes(SNAPSHOT_ENTRIES)
        for _ in range(rounds):
            faults = [self.kill, self.pause, self.isolate, self.fall_behind, self.restart, self.proxy_cut_off,
                      choose([self.one_way, self.one_link, self.split]), choose([self.proxy_dies, self.proxy_stands])]
            self.random.shuffle(faults)
            for fault in faults:
                what = fault()
                print(f"  {time.monotonic() - began:5.1f} s  {what}", flush=True)
                self.heal()
                wait_healthy(self.nodes, TIMEOUT_S)
                self.wait_for_writes(SNAPSHOT_ENTRIES)
        for name in sorted(ACTIVITY):
            self.wait_for_metric(name, 1)
        self.wait_for_metric("gatehouse_backup_revision", self.peak(REVISION))


def exercise(scenario: Scenario, client: pathlib.Path, options: argparse.Namespace) -> None:
    for node in scenario.nodes:
        node.spawn()
    wait_healthy(scenario.nodes, TIMEOUT_S)
    command = [*cluster.DIE_WITH_PARENT, str(client), f"-seed={options.seed}", "-churn", "-clients=10", "-pace=20ms",
               f"-proxies={scenario.proxies[0].endpoint}", *(member.endpoint for member in scenario.members)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
        assert load.stdout is not None
        if (line := load.stdout.readline().strip()) != "ready":
            raise Wrong(f"the load did not start: {line}")
        scenario.run(options.rounds)
        verdict = load.communicate("check\n")[0].strip()
    if not verdict.startswith("ok "):
        raise Wrong(verdict or "the load exited without a result")
    print(verdict, flush=True)
    for node in scenario.random.sample(scenario.nodes, len(scenario.nodes)):
        terminate(node)


def print_reports(node: network.Node) -> bool:
    """Searches the output of all the node's processes, not only the last one. Returns whether there was a report."""
    output = node.log_path.read_text(encoding="utf-8", errors="replace") if node.process else ""
    if not REPORT.search(output):
        return False
    lines = [line for line in output.splitlines() if not line.startswith('{"level"') or REPORT.search(line)]
    print(f"==== reports of {node.name}", *lines, sep="\n", file=sys.stderr)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", required=True, type=os.path.abspath, metavar="PROGRAM")
    parser.add_argument("--proxy", required=True, type=os.path.abspath, metavar="PROGRAM")
    parser.add_argument("--rounds", type=int, default=1, help="each round has eight faults and takes about 30 s")
    parser.add_argument("--seed", type=int, default=seeds.choose())
    options = parser.parse_args()
    # Before network.enter(), because the first build downloads modules.
    built = subprocess.run([HERE / "build_go"], stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode:
        return built.returncode
    network.enter()
    print(f"{sys.argv[0]}: GATEHOUSE_SEED={options.seed}", flush=True)
    os.environ.update(SANITIZER_OPTIONS)
    with support.scratch() as directory, network.Network(3, 1) as net:
        (directory / "backup").mkdir()
        members = [network.Member(options.member, net, i, directory, [*MEMBER_FLAGS, f"--backup-to={directory}/backup"])
                   for i in net.members]
        proxy = network.Proxy(options.proxy, net, net.proxies[0], directory,
                              [*PROXY_FLAGS, "--threads=2", "--mirror=k/", f"--mirror-dir={directory}/mirrors"])
        scenario = Scenario(net, members, proxy, options.seed)
        try:
            exercise(scenario, pathlib.Path(built.stdout.strip()) / "history-client", options)
        except BaseException:
            for node in scenario.nodes:
                print(f"==== {node.name}\n{cluster.tail(node.log(), 30)}", file=sys.stderr)
            raise
        finally:
            for node in scenario.nodes:
                node.kill()
            reported = [node.name for node in scenario.nodes if print_reports(node)]
    print(f"Sanitizer reports with seed {options.seed}: {', '.join(reported) or 'none'}")
    return 1 if reported else 0


if __name__ == "__main__":
    support.run(main)
