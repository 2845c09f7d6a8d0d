#!/usr/bin/env tests/python
"""What size costs a member, beside etcd: `size.py database` for gigabytes and keys, `size.py clients` for watchers and connections.

One data directory grows step by step, and at each step both programs run on it by turns. It takes twice the largest size of
disk, and a quarter of an hour.
"""

import argparse
import concurrent.futures
import contextlib
import functools
import json
import pathlib
import resource
import tempfile
import time
from collections.abc import Sequence

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import cluster

FLAGS = ["--log-level=error", f"--quota-backend-bytes={200 << 30}"]
VALUE = "--value-size=1700"  # two keys a page
KEYS_PER_GB = 500_000
PUTS = 10_000  # of a round: a number, so that both have as much to compact
PATIENCE_S = 1800
CPU = "server_cpu_us_each"
DATABASE_COLUMNS = ("put, CPU us", "get, CPU us", "start, s", "compaction, s", "heap a key, bytes")
CROWD_COLUMNS = ("CPU us each", "p99 ms", "most resident, MB")
CLIENTS = {
    **{f"an event, {count:,} watchers": ["watch", "-c16", "-s1", f"--watchers={count}"] for count in (1000, 10_000, 100_000)},
    **{f"a get, {count:,} connections": ["get", f"-c{count}", "-s1"] for count in (100, 1000, 10_000)},
    **{f"an event, {count:,} proxies": ["watch", f"-c{count}", "-s1", f"--watchers={count}"] for count in (10, 100, 1000)},
}


def ctl(member: cluster.Member, *words: str) -> str:
    return cluster.ctl(member, f"--command-timeout={PATIENCE_S}s", *words, program=cluster.oracle_go_bin() / "etcdctl", timeout_s=None)


def start_as(member: cluster.Member, program: str) -> float:
    member.stop(PATIENCE_S)
    member.argv[0] = program
    began = time.monotonic()
    member.spawn()
    cluster.wait_for(member.healthy, f"{program} to serve", PATIENCE_S)
    return time.monotonic() - began


def costs(options: argparse.Namespace, member: cluster.Member, program: str, keys: int) -> list[float]:
    start_s = start_as(member, program)
    heap = cluster.memory(member, "RssAnon") / keys
    among = [f"--keys={keys}", VALUE, "--no-fill", f"--rounds={options.rounds}"]
    get_us = bench.load(options, member, "get", *among)[CPU]
    put_us = bench.load(options, member, "put", *among, f"--requests={PUTS}", "--warm-up=0s")[CPU]
    revision = json.loads(ctl(member, "get", "a", "-w", "json"))["header"]["revision"]
    began = time.monotonic()
    ctl(member, "compact", "--physical", str(revision))
    return [put_us, get_us, start_s, time.monotonic() - began, heap]


def defragmentation(options: argparse.Namespace, member: cluster.Member) -> list[float]:
    """Its seconds, and the longest wait of a put meanwhile in ms."""
    began, longest = time.monotonic(), 0.0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        done = pool.submit(ctl, member, "defrag")
        while not done.done():
            puts = bench.load(options, member, "put", "-c1", "-s1", "--prefix=meanwhile/", "--no-fill", "--pause-ms=1",
                              "--warm-up=0s", "--requests=300")
            longest = max(longest, puts["max_us"] / 1000)
        done.result()
    return [time.monotonic() - began, longest]


def database(options: argparse.Namespace, directory: pathlib.Path, programs: dict[str, str]) -> None:
    packed = ["| Gatehouse defragments GB | s | longest put meanwhile, ms |", "|---:|---:|---:|"]
    _, other = programs
    ours, written, rows = programs[bench.OURS], 0, {}
    with cluster.EtcdCluster(1, directory, FLAGS, kind=ours) as running:
        member = running.members[0]
        for keys in sorted(int(gigabytes * KEYS_PER_GB) for gigabytes in options.gigabytes):
            bench.show_progress(f"{keys:,} keys")
            bench.load(options, member, "get", f"--keys={keys}", f"--fill-from={written}", VALUE, "--requests=1")
            written, size = keys, f"{(member.data_dir / 'member/snap/db').stat().st_size / 1e9:.1f}"
            measure = functools.partial(costs, options, member, keys=keys)
            measure(ours)  # not counted: the first finds a cold cache and no free pages
            sides = paired.by_turns(list(programs.values()), options.starts, measure)
            rows[f"{size} GB, {keys:,} keys"] = [list(zip(*side)) for side in sides]
            start_as(member, ours)
            if bench.is_etcd(other):
                packed.append(bench.row([size], defragmentation(options, member)))
    facts = [f"both by turns on one data directory; starts of each: {options.starts}",
             (f"after a start, puts and gets 16 x 16 over all keys, medians of {options.rounds} rounds in a row, "
              f"and a compaction of about {options.rounds * PUTS:,} old revisions")]
    if not bench.is_etcd(other):
        bench.finish_beside("Large databases", other, facts, DATABASE_COLUMNS, rows, options.record)
        return
    table = bench.table_of_medians("database", DATABASE_COLUMNS, programs, rows)
    bench.finish("Large databases", facts, [*table, "", *packed], options.record)


def crowd(options: argparse.Namespace, directory: pathlib.Path, programs: dict[str, str], words: list[str]) -> Sequence[paired.Costs]:
    """CROWD_COLUMNS of each program: CPU and p99 of every round, memory of every start."""
    sides: list[list[list[float]]] = [[[] for _ in CROWD_COLUMNS] for _ in programs]
    for _ in range(options.starts):
        with contextlib.ExitStack() as stack:
            own = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=directory)))
            members = [stack.enter_context(cluster.EtcdCluster(1, own / name, FLAGS, kind=program)).members[0]
                       for name, program in programs.items()]
            measured = paired.by_turns(members, options.rounds, lambda member: bench.load(options, member, *words, "--keys=1000"))
            for (cpu_us, p99_ms, most_mb), member, rounds in zip(sides, members, measured):
                cpu_us.extend(each[CPU] for each in rounds)
                p99_ms.extend(each["p99_us"] / 1000 for each in rounds)
                most_mb.append(cluster.memory(member, "VmHWM") / 1e6)
    return sides


def clients(options: argparse.Namespace, directory: pathlib.Path, programs: dict[str, str]) -> None:
    rows = {}
    for what, words in CLIENTS.items():
        bench.show_progress(what)
        rows[what] = crowd(options, directory, programs, words)
    starts = f"{options.starts} starts with " if options.starts > 1 else ""
    facts = [f"medians of {starts}{options.rounds} alternating rounds; a proxy is simulated by a connection with one watch of all keys",
             "the writer runs up to 64 puts ahead of the watchers: where they cannot follow, p99 is the length of that queue"]
    _, other = programs
    if not bench.is_etcd(other):
        bench.finish_beside("Many clients", other, facts, CROWD_COLUMNS, rows, options.record)
        return
    bench.finish("Many clients", facts, bench.table_of_medians("load", CROWD_COLUMNS, programs, rows), options.record)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("of", choices=("database", "clients"))
    parser.add_argument("--gigabytes", type=float, nargs="+", default=[1, 10, 20])
    bench.add_options(parser)
    bench.add_peer_option(parser)
    bench.add_starts_option(parser)
    options = parser.parse_args()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build") as directory:
        (database if options.of == "database" else clients)(options, pathlib.Path(directory), bench.contestants(options))


if __name__ == "__main__":
    main()
