#!/usr/bin/env python3
"""Floods etcd with logins, directly and then through the proxy, and prints what happens to a bystander.

    examples/noisy-neighbor/noisy_neighbor.py [--etcd PROGRAM] [--proxy PROGRAM]

Exits with 1 if the bystander behind the proxy loses its lock, or if one of its calls fails.
"""

import argparse
import contextlib
import dataclasses
import os
import pathlib
import statistics
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

from tests.lib import cluster
from tests.lib.etcd_rest import NO_RESPONSE, Rest, b64, post

FLOOD_S, TTL_S, DEADLINE_S = 12, 5, 3
CALLS_PER_S = 10
LOGINS = min(200 * (os.cpu_count() or 1), 800)  # at once
PASSWORD = "made-up-password"
LOCK = b64("/jobs/lock")
FAILURES = (*NO_RESPONSE, AssertionError)  # Rest asserts that the status is 200


@dataclasses.dataclass
class Fate:
    latencies: list[float] = dataclasses.field(default_factory=list)  # of the calls that succeeded
    failures: int = 0
    kept_lock: bool = True
    logins: int = 0  # that the neighbor completed

    def rows(self) -> dict[str, str]:
        calls = len(self.latencies) + self.failures
        median = statistics.median(self.latencies + [DEADLINE_S] * self.failures)
        return {"The bystander's lock": "kept" if self.kept_lock else "LOST",
                "Its failed calls": f"{self.failures} of {calls}",
                "Its median latency": f"{1000 * median:.0f} ms" if median < DEADLINE_S else f"over {DEADLINE_S} s",
                "Its slowest call": f"over {DEADLINE_S} s" if self.failures else f"{1000 * max(self.latencies):.0f} ms",
                "The neighbor's logins": str(self.logins)}


def add_users(member: cluster.Member) -> None:
    for name in ("root", "bystander", "neighbor"):
        post(member, "/v3/auth/role/add", {"name": name})
        post(member, "/v3/auth/role/grant", {"name": name, "perm": {"permType": "READWRITE", "key": b64("/"), "range_end": b64("0")}})
        post(member, "/v3/auth/user/add", {"name": name, "password": PASSWORD})
        post(member, "/v3/auth/user/grant", {"user": name, "role": name})
    post(member, "/v3/auth/enable", {})


def log_in(endpoint: str, user: str, timeout_s: float = FLOOD_S) -> str:
    return post(endpoint, "/v3/auth/authenticate", {"name": user, "password": PASSWORD}, timeout_s=timeout_s)["token"]


class Bystander:
    """Holds a lock on a lease, and writes a key ten times a second."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint, self.token = endpoint, log_in(endpoint, "bystander")
        self.lease = self.call("/v3/lease/grant", {"TTL": TTL_S})["ID"]
        self.safe_until = time.monotonic() + TTL_S
        self.call("/v3/kv/put", {"key": LOCK, "lease": self.lease})

    def call(self, path: str, body: dict) -> dict:
        with contextlib.closing(Rest(self.endpoint, self.token, timeout_s=DEADLINE_S)) as rest:
            return rest(path, body)

    def write(self) -> float | None:
        """Returns the latency, or None after a failure."""
        began = time.monotonic()
        try:
            self.call("/v3/kv/put", {"key": b64("/jobs/progress"), "value": b64("working")})
        except FAILURES:
            return None
        return time.monotonic() - began

    def keep_lock(self, end: float) -> bool:
        """Like etcd's client libraries, it gives up the lock once no renewal has been confirmed for a whole TTL."""
        while time.monotonic() < end:
            began = time.monotonic()
            try:
                renewed = self.call("/v3/lease/keepalive", {"ID": self.lease}).get("result", {}).get("TTL")
            except FAILURES:
                renewed = None
            if time.monotonic() > self.safe_until:
                return False
            if renewed:
                self.safe_until = time.monotonic() + TTL_S
            time.sleep(max(0, began + TTL_S / 3 - time.monotonic()))
        return True


def keep_logging_in(endpoint: str, start: threading.Event) -> int:
    """The neighbor's mistake: it logs in for every request. Returns the number of logins."""
    start.wait()
    logins, end = 0, time.monotonic() + FLOOD_S
    while (left_s := end - time.monotonic()) > 0:
        try:
            log_in(endpoint, "neighbor", left_s)
            logins += 1
        except FAILURES:
            time.sleep(0.1)
    return logins


def flood(endpoint: str) -> Fate:
    start = threading.Event()
    with ThreadPoolExecutor(LOGINS + CALLS_PER_S * DEADLINE_S + 10) as threads:
        try:
            neighbor = [threads.submit(keep_logging_in, endpoint, start) for _ in range(LOGINS)]
            bystander = Bystander(endpoint)
        finally:
            start.set()
        end = time.monotonic() + FLOOD_S
        lock, writes = threads.submit(bystander.keep_lock, end), []
        while time.monotonic() < end:
            writes.append(threads.submit(bystander.write))
            time.sleep(1 / CALLS_PER_S)
    latencies = [latency for write in writes if (latency := write.result()) is not None]
    return Fate(latencies, len(writes) - len(latencies), lock.result(), sum(each.result() for each in neighbor))


def run(etcd: str, proxy: pathlib.Path | None) -> Fate:
    with tempfile.TemporaryDirectory(prefix="gatehouse-noisy-neighbor-") as directory, contextlib.ExitStack() as stack:
        members = stack.enter_context(cluster.EtcdCluster(1, directory, ["--log-level=error"], kind=etcd))
        add_users(members[0])
        if not proxy:
            return flood(members.endpoint)
        running = cluster.Proxy(members.endpoints, proxy, directory)
        stack.callback(running.kill)
        return flood(running.start().endpoint)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--etcd", default=cluster.ETCD_34, help="the etcd program (default: that of Debian 12, which is downloaded)")
    parser.add_argument("--proxy", type=pathlib.Path, default=cluster.ROOT / "build/release/bin/gatehouse-proxy")
    options = parser.parse_args()
    print(f"For {FLOOD_S} s, a neighbor keeps {LOGINS} logins in flight. A bystander holds a lock with a {TTL_S} s lease.")
    print("Flooding etcd directly...", flush=True)
    direct = run(options.etcd, None)
    print("Flooding a new etcd through the proxy, with default flags...", flush=True)
    proxied = run(options.etcd, options.proxy.resolve())
    print(f"\n{'':24}{'Directly':>14}{'Through the proxy':>20}")
    for (name, left), right in zip(direct.rows().items(), proxied.rows().values(), strict=True):
        print(f"{name:24}{left:>14}{right:>20}")
    return 0 if proxied.kept_lock and not proxied.failures else 1


if __name__ == "__main__":
    sys.exit(main())
