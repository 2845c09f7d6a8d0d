#!/usr/bin/env python3
"""Fills etcd's database, directly and then through the proxy, and prints what happens to a bystander.

    examples/runaway-writer/runaway_writer.py [--etcd PROGRAM] [--proxy PROGRAM]

Exits with 1 if a call of the bystander behind the proxy fails, or if the job does not resume there.
"""

import argparse
import contextlib
import dataclasses
import pathlib
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

from tests.lib import cluster
from tests.lib.etcd_rest import b64, post, try_post

QUOTA_BYTES = 64 << 20
VALUE_BYTES = 200_000
PHASE_S = 3


@dataclasses.dataclass
class Fate:
    registrations: int = 0
    failures: int = 0
    job_writes: int = 0
    job_errors: int = 0
    job_resumed: bool = False
    alarm: bool = False

    def rows(self) -> dict[str, str]:
        return {"The bystander's failures": f"{self.failures} of {self.registrations}",
                "The NOSPACE alarm": "RAISED" if self.alarm else "not raised",
                "The job after a compaction": "resumed" if self.job_resumed else "STILL REFUSED"}


def run_job(endpoint: str, fate: Fate, done: threading.Event) -> None:
    put = {"key": b64("/jobs/report"), "value": b64(bytes(VALUE_BYTES))}
    while not done.is_set():
        if try_post(endpoint, "/v3/kv/put", put)[0] == 200:
            fate.job_writes += 1
        else:
            fate.job_errors += 1
            time.sleep(0.05)


def run_bystander(endpoint: str, fate: Fate, done: threading.Event) -> None:
    while not done.wait(0.2):
        status, lease = try_post(endpoint, "/v3/lease/grant", {"TTL": 5})
        if status == 200:
            status, _ = try_post(endpoint, "/v3/kv/put", {"key": b64("/services/web/1"), "value": b64("10.0.0.5:80"), "lease": lease["ID"]})
        fate.registrations += 1
        fate.failures += status != 200


def fill(endpoint: str, member: cluster.Member) -> Fate:
    fate, done = Fate(), threading.Event()
    with ThreadPoolExecutor() as threads:
        clients = [threads.submit(client, endpoint, fate, done) for client in (run_job, run_bystander)]
        try:
            cluster.wait_for(lambda: fate.job_errors, "the job to be refused")
            time.sleep(PHASE_S)
            writes = fate.job_writes
            post(member, "/v3/kv/compaction", {"revision": post(member, "/v3/maintenance/status", {})["header"]["revision"]})
            time.sleep(PHASE_S)
        finally:
            done.set()
    for client in clients:
        client.result()
    fate.job_resumed = fate.job_writes > writes
    fate.alarm = bool(post(member, "/v3/maintenance/alarm", {}).get("alarms"))
    return fate


def run(etcd: str, proxy: pathlib.Path | None) -> Fate:
    with tempfile.TemporaryDirectory(prefix="gatehouse-runaway-writer-") as directory, contextlib.ExitStack() as stack:
        members = stack.enter_context(cluster.EtcdCluster(1, directory, [f"--quota-backend-bytes={QUOTA_BYTES}"], kind=etcd))
        if not proxy:
            return fill(members.endpoint, members[0])
        running = cluster.Proxy(members.endpoints, proxy, directory)
        stack.callback(running.kill)
        return fill(running.start().endpoint, members[0])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--etcd", default=cluster.ETCD_34, help="the etcd program (default: that of Debian 12, which is downloaded)")
    parser.add_argument("--proxy", type=pathlib.Path, default=cluster.ROOT / "build/release/bin/gatehouse-proxy")
    options = parser.parse_args()
    print(f"A job overwrites one key with {VALUE_BYTES // 1000} kB in a loop, while a bystander registers a service.")
    print("Filling etcd directly...", flush=True)
    direct = run(options.etcd, None)
    print("Filling a new etcd through the proxy, with default flags...", flush=True)
    proxied = run(options.etcd, options.proxy.resolve())
    print(f"\n{'':28}{'Directly':>14}{'Through the proxy':>20}")
    for (name, left), right in zip(direct.rows().items(), proxied.rows().values(), strict=True):
        print(f"{name:28}{left:>14}{right:>20}")
    return 0 if proxied.job_resumed and not proxied.failures and not proxied.alarm else 1


if __name__ == "__main__":
    sys.exit(main())
