#!/usr/bin/env tests/python
"""The writes that a continuous backup lacks, in seconds, while three members are under load and S3 answers slowly.

The last revision in the bucket is sampled, and compared with the time at which the next revision was acknowledged.
"""

import argparse
import bisect
import os
import statistics
import subprocess
import time

from tests.bench import side_by_side
from tests.lib import cluster, etcd_rest
from tests.lib.s3_server import S3Server


def backup_revision(server: S3Server) -> int:
    """Segments are named AFTER-INDEX-REVISION-TIME.log."""
    return max((int(key.split("-")[-2]) for key in list(server.objects) if key.endswith(".log")), default=0)


def lags(members: cluster.EtcdCluster, server: S3Server, seconds: float) -> list[float]:
    revisions: list[int] = []
    times: list[float] = []
    found = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        revisions.append(int(etcd_rest.post(members.endpoints[0], "/v3/kv/put", {"key": "YQ=="})["header"]["revision"]))
        times.append(time.monotonic())
        missing = bisect.bisect_right(revisions, backup_revision(server))
        found.append(time.monotonic() - times[missing] if missing < len(times) else 0)
        time.sleep(0.02)
    return found


def measure(options: argparse.Namespace, latency_s: float) -> list[float]:
    server = S3Server()
    os.environ.update(server.environment)
    try:
        with cluster.EtcdCluster(3, flags=["--backup-to=s3://backups"], kind=side_by_side.shipped(options)) as members:
            cluster.wait_for(lambda: any(key.endswith(".snapshot") for key in list(server.objects)), "the first snapshot")
            server.latency_s = latency_s
            with subprocess.Popen([options.bin / "gatehouse-bench", "put", f"--endpoint={members.endpoints[0]}", "-c8", "-s1",
                                   "--interval=4ms", f"--duration={options.seconds:g}s"], stdout=subprocess.DEVNULL):
                return lags(members, server, options.seconds)
    finally:
        server.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.add_argument("--latency", type=float, nargs="+", default=[0.03, 0.15, 0.28], help="seconds per S3 request (default: %(default)s)")
    parser.set_defaults(seconds=30)
    options = parser.parse_args()
    lines = ["| Time per S3 request, s | Median loss, s | Largest loss, s |", "|---:|---:|---:|"]
    for latency in options.latency:
        found = measure(options, latency)
        lines.append(f"| {latency:g} | {statistics.median(found):.1f} | {max(found):.1f} |")
    side_by_side.finish("Recovery point", [f"2,000 puts per second for {options.seconds:g} s"], lines, options.record)


if __name__ == "__main__":
    main()
