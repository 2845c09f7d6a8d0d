#!/usr/bin/env tests/python
"""Whether small requests wait for large ones, over TLS: p99.9 of puts, gets and watch events while others are at heavy work.

Three clients ask once a millisecond each. Those who disturb them run at the lowest priority, as they stand for other hosts.
"""

import argparse
import concurrent.futures
import contextlib
import json
import operator
import os
import pathlib
import socket
import ssl
import statistics
import subprocess
import tempfile
import threading
from collections.abc import Callable

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster

KEYS = 100_000
PROBES = {"put": ["put"], "get": ["get"], "event": ["watch", "--watchers=1"]}
QUIET = "nothing"
CONTROL = "busy cores, no request"  # what the machine adds by itself
WANTED = 3


class Subject:
    """A member with KEYS keys, and what can be done to it."""

    def __init__(self, member: cluster.Member, tls: certificates.Certificates, options: argparse.Namespace) -> None:
        self.member, self.options = member, options
        self.files = bench.tls_flags(tls)
        self.etcdctl = cluster.oracle_go_bin() / "etcdctl"
        self.tls = ssl.create_default_context(cafile=str(tls.ca))
        self.tls.load_cert_chain(tls.cert, tls.key)
        self.load("get", f"--keys={KEYS}", "--requests=1")

    def load(self, *words: str) -> dict[str, float]:
        return bench.load(self.options, self.member, *words, *self.files)

    def ctl(self, *words: str) -> str:
        return cluster.ctl(self.member.client_url, "--command-timeout=60s", *self.files, *words, program=self.etcdctl, timeout_s=None)

    def list_all(self) -> None:
        self.load("range", "-c1", "-s1", f"--keys={KEYS}", f"--range-keys={KEYS}", "--no-fill", "--requests=2", "--warm-up=0s")

    def compact(self) -> None:
        self.ctl("compact", "--physical", str(json.loads(self.ctl("put", "a", "b", "-w", "json"))["header"]["revision"]))

    def defragment(self) -> None:
        self.ctl("defrag")

    def back_up(self) -> None:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:  # not the member's disk
            self.ctl("snapshot", "save", f"{elsewhere}/backup")

    def shake_hands(self) -> None:
        host, _, port = self.member.endpoint.rpartition(":")
        self.tls.wrap_socket(socket.create_connection((host, int(port))), server_hostname="localhost").close()

    def spin(self) -> None:
        subprocess.run(["timeout", "0.2", "sh", "-c", "while :; do :; done"], check=False)

    def probe(self, name: str) -> float:
        return self.load(*PROBES[name], "-c1", "-s1", "--keys=100", f"--prefix={name}/", "--pause-ms=1")["p99_9_us"] / 1000

    def tails(self, work: Callable[["Subject"], None], clients: int) -> list[float]:
        """Of each of PROBES, in ms."""
        if work is Subject.compact:
            self.load("put", f"--keys={KEYS}", "--no-fill", f"--requests={KEYS}")
        over = threading.Event()

        def disturb() -> None:
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 19)
            while not over.is_set():
                work(self)
        with concurrent.futures.ThreadPoolExecutor(clients + len(PROBES)) as pool:
            others = [pool.submit(disturb) for _ in range(clients)]
            try:
                return list(pool.map(self.probe, PROBES))
            finally:
                over.set()
                for other in others:
                    other.result()


WORK: dict[str, tuple[Callable[[Subject], None], int]] = {
    QUIET: (lambda _: None, 0), CONTROL: (Subject.spin, os.cpu_count() or 1),
    f"lists of {KEYS:,} keys": (Subject.list_all, 2), "compaction": (Subject.compact, 1),
    "defragmentation": (Subject.defragment, 1), "backups": (Subject.back_up, 1), "handshakes, 32 at a time": (Subject.shake_hands, 32)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    options = parser.parse_args()
    kinds = bench.contestants(options)
    rows = {}
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        tls = certificates.make(directory)
        subjects = [Subject(stack.enter_context(cluster.EtcdCluster(1, directory / name, ["--log-level=error"], tls, kind)).members[0],
                            tls, options) for name, kind in kinds.items()]
        for during, work in WORK.items():
            bench.show_progress(during)
            sides = paired.by_turns(subjects, options.rounds, operator.methodcaller("tails", *work))
            rows[during] = [list(zip(*side)) for side in sides]
    facts = [f"medians of {options.rounds} alternating rounds of {options.seconds:g} s; one member, {KEYS:,} keys of 256 bytes, TLS"]
    _, other = kinds
    if not bench.is_etcd(other):
        bench.finish_beside("p99.9 during heavy work", other, facts, list(PROBES), rows, options.record)
        return
    lines = bench.table_of_medians("p99.9 in ms during", PROBES, kinds, rows)
    ours = {during: [statistics.median(rounds) for rounds in costs] for during, (costs, _) in rows.items()}
    quiet = ours.pop(QUIET)
    del ours[CONTROL]
    lines += ["", *(bench.verdict(f"{during}, the worst of the three to its quiet one", max(a / b for a, b in zip(tails, quiet)),
                                  WANTED, False) for during, tails in ours.items())]
    bench.finish("Small requests beside heavy work", facts, lines, options.record)


if __name__ == "__main__":
    main()
