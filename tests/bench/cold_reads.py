#!/usr/bin/env tests/python
"""Random gets from a database that is ten times its page cache, compared with etcd and fio on the same file. Needs root and fio.

Whenever a server has read a tenth of the file from the disk, the script evicts the whole file.
"""

import argparse
import concurrent.futures
import ctypes
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile

from tests.bench import side_by_side as bench
from tests.lib import cluster

CACHED_SHARE = 0.1
CONNECTIONS = STREAMS = 16
VALUE_BYTES = 1024
MADV_PAGEOUT = 21
MAX_ADVISED_BYTES = 1 << 30
LIBC = ctypes.CDLL(None, use_errno=True)


def evict(pid: int, path: pathlib.Path) -> None:
    process = os.pidfd_open(pid)
    for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
        if not line.endswith(str(path)):
            continue
        begin, end = (int(address, 16) for address in line.split()[0].split("-"))
        for at in range(begin, end, MAX_ADVISED_BYTES):
            # This fails for a mapping that has just ended. The caller checks that the disk was read.
            LIBC.process_madvise(process, (ctypes.c_size_t * 2)(at, min(MAX_ADVISED_BYTES, end - at)), 1, MADV_PAGEOUT, 0)
    os.close(process)
    with path.open("rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_bytes(pid: int) -> int:
    return int(pathlib.Path(f"/proc/{pid}/io").read_text().partition("read_bytes:")[2].split()[0])


def key_flags(options: argparse.Namespace) -> list[str]:
    return [f"--keys={options.keys}", f"--value-size={VALUE_BYTES}", "--warm-up=0s", "-c", str(CONNECTIONS), "-s", str(STREAMS)]


def gets(options: argparse.Namespace, member: cluster.Member, path: pathlib.Path) -> list[float]:
    """Gets per second, and KiB read from the disk per get."""
    pid = member.process.pid
    evict(pid, path)
    first = evicted_at = read_bytes(pid)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(bench.load, options, member, "get", "--no-fill", *key_flags(options))
        while not concurrent.futures.wait([load], 0.02).done:
            if (now := read_bytes(pid)) - evicted_at > CACHED_SHARE * path.stat().st_size:
                evicted_at = now
                evict(pid, path)
    rate = load.result()["requests_per_s"]
    kib_per_get = (read_bytes(pid) - first) / 1024 / (rate * options.seconds)
    if kib_per_get < 2:
        raise RuntimeError(f"most gets did not reach the disk; run as root, with TMPDIR on a disk ({kib_per_get:.1f} KiB per get)")
    return [rate, kib_per_get]


def fio(options: argparse.Namespace, path: pathlib.Path) -> list[float]:
    report = subprocess.check_output([
        "fio", "--name=reads", f"--filename={path}", "--readonly", "--rw=randread", "--bs=4k", "--direct=1", "--ioengine=libaio",
        f"--iodepth={CONNECTIONS * STREAMS}", "--time_based", f"--runtime={int(options.seconds * 1000)}ms", "--output-format=json"])
    return [json.loads(report)["jobs"][0]["read"]["iops"], 4]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    if shutil.which("fio") is None:
        parser.error("fio is missing (Debian: fio)")
    programs = bench.contestants(options)
    ours, other = programs
    samples: dict[str, list[list[float]]] = {name: [] for name in (*programs, "fio")}
    flags = [f"--quota-backend-bytes={options.keys * VALUE_BYTES * 8}", "--log-level=error"]
    with tempfile.TemporaryDirectory() as directory, cluster.EtcdCluster(1, directory, flags, kind=programs[ours]) as members:
        member = members[0]
        path = (member.data_dir / "member/snap/db").resolve()
        bench.load(options, member, "get", "--duration=1s", *key_flags(options))  # writes the keys
        member.stop()
        size = path.stat().st_size
        for _ in range(options.rounds):
            for name, program in programs.items():
                member.argv[0] = str(cluster.server_binary(program))
                subprocess.run(["cat", path], stdout=subprocess.DEVNULL, check=True)  # a start reads every page
                member.start()
                samples[name].append(gets(options, member, path))
                member.stop()
            samples["fio"].append(fio(options, path))
    lines = ["| | reads per second | lowest | highest | KiB from the disk per read |", "|---|---:|---:|---:|---:|"]
    medians = {}
    for name, rounds in samples.items():
        rates, sizes = zip(*rounds, strict=True)
        medians[name] = statistics.median(rates)
        lines.append(f"| {name} | {medians[name]:,.0f} | {min(rates):,.0f} | {max(rates):,.0f} | {statistics.median(sizes):.1f} |")
    lines += ["", f"{medians[ours] / medians[other]:.2f} x {other} and {medians[ours] / medians['fio']:.2f} x fio.",
              "The target is twice etcd's rate or half of fio's."]
    facts = [f"{options.keys:,} values of {VALUE_BYTES} bytes in {size / 1e9:.1f} GB, of which up to {CACHED_SHARE:.0%} is cached",
             f"{CONNECTIONS * STREAMS} reads in flight; medians of {options.rounds} rounds of {options.seconds:g} s"]
    bench.finish("A database larger than memory", facts, lines, options.record)


if __name__ == "__main__":
    main()
