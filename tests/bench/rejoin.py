#!/usr/bin/env tests/python
"""Measures how long a wiped member with --autopilot takes to become a voter again. Exits with 1 above the limit."""

import argparse
import json
import pathlib
import shutil
import subprocess
import sys
import time

from tests.lib import cluster


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin",
                        help="directory of gatehouse-member, gatehousectl and gatehouse-bench")
    parser.add_argument("--megabytes", type=int, default=1000, help="minimum size of the database")
    parser.add_argument("--value-size", type=int, default=1024, help="in bytes")
    parser.add_argument("--limit", type=float, default=30, help="in seconds")
    options = parser.parse_args()

    def endpoint(member: cluster.Member, command: str, field: str) -> dict:
        done = subprocess.run([options.bin / "gatehousectl", "--endpoints", member.endpoint, "--command-timeout=60s",
                               "endpoint", command, "-w", "json"], stdout=subprocess.PIPE, check=True)
        return json.loads(done.stdout)[0][field]

    flags = ["--autopilot", "--quota-backend-bytes=-1"]
    with cluster.EtcdCluster(3, flags=flags, kind=options.bin / "gatehouse-member") as running:
        victim, other, _ = running.members
        batch = max(1, options.megabytes * 10**6 // options.value_size // 20)
        while (before := endpoint(victim, "status", "Status"))["dbSize"] < options.megabytes * 10**6:
            print(f"loading: {before['dbSize'] / 1e6:.0f} MB", file=sys.stderr)
            subprocess.run([options.bin / "gatehouse-bench", "put", f"--endpoint={other.endpoint}", "--warm-up=0s",
                            "--duration=60s", f"--requests={batch}", f"--keys={batch}", f"--value-size={options.value_size}",
                            f"--prefix={before['header']['revision']}/"], stdout=subprocess.DEVNULL, check=True)
        victim.kill()
        shutil.rmtree(victim.data_dir)
        began = time.monotonic()
        victim.spawn()

        def promoted() -> bool:
            _, body = cluster.http_get(int(other.peer_url.rpartition(":")[2]), "/members")
            return victim.check_alive() and any(each.get("name") == victim.name and not each.get("isLearner")
                                                and each["id"] != before["header"]["member_id"] for each in json.loads(body))
        cluster.wait_for(promoted, "the promotion", timeout_s=10 * options.limit)
        took = time.monotonic() - began
        cluster.wait_for(victim.healthy, "the member to serve")
        same = endpoint(victim, "hashkv", "HashKV")["hash"] == endpoint(other, "hashkv", "HashKV")["hash"]
    print(f"{before['dbSize'] / 1e6:.0f} MB, {before['header']['revision']} revisions: a voter again after {took:.1f} s; "
          f"hashes {'match' if same else 'DIFFER'}")
    return 0 if same and took <= options.limit else 1


if __name__ == "__main__":
    sys.exit(main())
