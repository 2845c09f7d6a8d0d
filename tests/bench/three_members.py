#!/usr/bin/env tests/python
"""Three of gatehouse-member beside three of stock etcd on one disk, the same load by turns.

    cmake --build build/release --target gatehouse-bench gatehouse-member
    tests/bench/three_members.py [--record] [--only REGEX]

Puts through the leader and linearizable gets through a follower, with the CPU of all three members; the time without a
leader after kill -9; and how a new member gets a large database while the leader goes on. The targets are those of a
cluster of three on one machine.
"""

import argparse
import contextlib
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import threading
import time

from tests.bench import member as one_member
from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.crash import failover
from tests.lib import cluster

TITLE = "Three members"
FLAGS = [*one_member.FLAGS, "--snapshot-count=10000", "--snapshot-catchup-entries=100"]
ELECTION_S = 1.0
MEGABYTE = 1 << 20


class Load(one_member.Load):
    """One row, asked of the leader or of a follower."""

    def __init__(self, name, operation, shape, of_leader, targets):
        super().__init__(name, operation, shape, targets=targets)
        self.of_leader = of_leader

    def pick(self, running):
        leader = failover.leader_of(running.members)
        return leader if self.of_leader else next(member for member in running.members if member is not leader)


def loads():
    faster, wide, deep = one_member.faster, (64, 1), (16, 16)
    return [Load("put", "put", wide, True, faster(3, 1 / 4)),
            Load("put", "put", deep, True, faster(4, 1 / 4)),
            Load("get of a follower, linearizable", "get", wide, False, faster(4)),
            Load("get of a follower, linearizable", "get", deep, False, faster(4))]


def flags_for(kind):
    old = cluster.server_binary(kind).parent == cluster.oracle_bin()
    return [flag for flag in FLAGS if not (old and "catchup" in flag)]


def pids(option, running):
    return [word for member in running.members for word in (option, str(member.process.pid))]


def measure(options, load, ours, theirs):
    bench.show_progress(f"{load.name}, {load.shape}")
    return one_member.run_bench(options, [
        load.operation, "--endpoint", load.pick(ours).endpoint, *pids("--pid", ours), "--vs", load.pick(theirs).endpoint,
        *pids("--vs-pid", theirs), *load.flags, "--keys", str(load.keys), "--rounds", str(options.rounds), "--duration",
        f"{options.seconds:g}s"])


def write_speed(directory):
    """MB/s of writing a gigabyte one after the other and syncing it, the median of three."""
    block, speeds = os.urandom(MEGABYTE), []
    for _ in range(3):
        with tempfile.NamedTemporaryFile(dir=directory) as file:
            began = time.perf_counter()
            for _ in range(1024):
                file.write(block)
            file.flush()
            os.fdatasync(file.fileno())
            speeds.append(1024 * MEGABYTE / 1e6 / (time.perf_counter() - began))
    return statistics.median(speeds)


def put_p99_ms(options, member, seconds):
    result = one_member.run_bench(options, ["put", "--endpoint", member.endpoint, "-c", "4", "-s", "1", "--keys", "1000",
                                             "--prefix", "quiet/", "--rounds", "1", "--duration", f"{seconds:g}s"])
    return result["targets"][0]["median"]["p99_us"] / 1000


def join(running: cluster.EtcdCluster, directory: pathlib.Path, kind: str) -> tuple[cluster.Member, cluster.Member]:
    """A new member, known to the others and not started."""
    ports = cluster.free_port(), cluster.free_port(), cluster.free_port()
    name = "new"
    leader = failover.leader_of(running.members)

    def added():
        done = subprocess.run([cluster.oracle_bin() / "etcdctl", "--endpoints", leader.endpoint, "member", "add", name,
                               f"--peer-urls=http://127.0.0.1:{ports[1]}"], capture_output=True, text=True, check=False)
        return re.search('ETCD_INITIAL_CLUSTER="(.*)"', done.stdout) if done.returncode == 0 else None
    peers = cluster.wait_for(added, "the cluster to take a new member")[1]
    for member in running.members:  # etcd's new member exits if the peer that it asks has not applied the change
        port = int(member.peer_url.rpartition(":")[2])
        cluster.wait_for(lambda port=port: f":{ports[1]}".encode() in (cluster.http_get(port, "/members") or (0, b""))[1],
                         f"{member.name} to list the new member")
    new = cluster.Member(running.binary, name, ports, peers, directory, flags_for(kind), None)
    new.argv[new.argv.index("--initial-cluster-state") + 1] = "existing"
    return leader, new


def snapshot(options: argparse.Namespace, directory: pathlib.Path, new_directory: pathlib.Path, kind: str) -> dict[str, float]:
    """How a large database comes to a new member: {row: value}."""
    with (tempfile.TemporaryDirectory(dir=directory) as of_three, tempfile.TemporaryDirectory(dir=new_directory) as own,
          cluster.EtcdCluster(3, of_three, flags_for(kind), kind=kind) as running):
        bench.show_progress(f"{kind}: a large database")
        leader = failover.leader_of(running.members)
        fill = [str(options.bin / "gatehouse-bench"), "get", "--endpoint", leader.endpoint, "--keys", str(options.large_mb * 16),
                "--value-size", str(MEGABYTE // 16), "-c", "4", "-s", "4", "--requests", "100"]
        subprocess.run(fill, check=True, stdout=subprocess.DEVNULL)
        time.sleep(2)
        quiet = put_p99_ms(options, leader, options.window)
        leader, new = join(running, pathlib.Path(own), kind)
        meanwhile = []
        load = threading.Thread(target=lambda: meanwhile.append(put_p99_ms(options, leader, options.window)))
        load.start()
        time.sleep(0.8)  # its warm-up
        bench.show_progress(f"{kind}: a new member")
        began = time.perf_counter()
        try:
            new.spawn()
            cluster.wait_for(new.healthy, "the new member to be healthy", 300)
            took = time.perf_counter() - began
            load.join()
            size = (new.data_dir / "member/snap/db").stat().st_size / 1e6
        finally:
            new.kill()
        disk = write_speed(own)  # in the same minute: that of a virtual disk varies by half
    return {"database, MB": size, "start of a new member to its first linearizable answer, s": took, "MB/s": size / took,
            "the disk alone, MB/s": disk, "MB/s to the disk's": size / took / disk,
            "put p99 of the leader before, ms": quiet, "put p99 meanwhile, ms": meanwhile[0],
            "p99 meanwhile to before": meanwhile[0] / quiet}


def failovers(report, options, directory):
    rows = [[], []]
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(cluster.EtcdCluster(3, stack.enter_context(tempfile.TemporaryDirectory(dir=directory)),
                                                            kind=kind)) for kind in (options.member, options.vs)]
        for number, (row, running) in paired.turns(list(zip(rows, clusters)), options.times):
            bench.show_progress(f"failover {number} of {options.times}")
            row.append(failover.failover_s(running))
    report.compare(f"kill -9 of the leader, {options.times} times, election timeout {ELECTION_S:g} s",
                   {"to the first accepted write, median, s": rows})
    report.tell("at worst, s", [max(row) for row in rows])
    report.verdicts.append(bench.verdict("failover, median, election timeouts", statistics.median(rows[0]) / ELECTION_S, 1.2, False))


def snapshot_rows(options: argparse.Namespace, directory: pathlib.Path, new_directory: pathlib.Path) -> dict[str, list[list[float]]]:
    columns = paired.by_turns((options.member, options.vs), options.snapshots,
                              lambda kind: snapshot(options, directory, new_directory, kind))
    return {name: [[one[name] for one in column] for column in columns] for name in columns[0][0]}


def snapshots(report, options, directory):
    rows = snapshot_rows(options, directory, directory)
    medians = {name: [statistics.median(side) for side in sides] for name, sides in rows.items()}
    circumstances = ("database, MB", "the disk alone, MB/s")
    report.compare(f"A new member gets a large database, median of {options.snapshots}",
                   {name: sides for name, sides in rows.items() if name not in circumstances}, ("MB/s", "MB/s to the disk's"))
    for name in circumstances:
        report.tell(name, medians[name])
    report.verdicts += [
        bench.verdict("snapshot, MB/s to the disk's", medians["MB/s to the disk's"][0], 0.8, True),
        bench.verdict("snapshot, put p99 meanwhile to before", medians["p99 meanwhile to before"][0], 3, False)]


def snapshots_apart(report: one_member.Report, options: argparse.Namespace, directory: pathlib.Path) -> None:
    """What sending costs the leader's clients where the log's syncs do not queue behind the new member's writes."""
    rows = snapshot_rows(options, directory, options.apart)
    report.compare(f"The same with the new member's files in {options.apart}",
                   {name: sides for name, sides in rows.items() if "p99" in name or name.startswith("start")})
    ours, _ = rows["p99 meanwhile to before"]
    report.verdicts.append(bench.verdict("snapshot to files apart, put p99 meanwhile to before", statistics.median(ours), 3, False))


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--member", help="a kind (tests/lib/cluster.py) or a program (default: the static member in --bin)")
    bench.add_peer_option(parser)
    bench.add_starts_option(parser)
    parser.add_argument("--only", default="", help="a regular expression: rows whose name and shape it finds, 'failover' and 'snapshot'")
    parser.add_argument("--times", type=int, default=10, help="failovers of each")
    parser.add_argument("--large-mb", type=int, default=1024, help="the database of a new member")
    parser.add_argument("--snapshots", type=int, default=5, help="new members of each")
    parser.add_argument("--window", type=float, default=8, help="seconds of puts before a new member, and from its start on")
    parser.add_argument("--directory", default=bench.ROOT / "build", help="on the disk to measure (default: build)")
    parser.add_argument("--apart", type=pathlib.Path, help="on another disk or in memory: new members are measured there as well")
    return parser.parse_args()


def main():
    options = parse_arguments()
    bench.require_program(options.bin / "gatehouse-bench")
    report = one_member.report_of_members(options)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.directory) as scratch:
        directory = pathlib.Path(scratch)
        chosen = [load for load in loads() if report.wants(f"{load.name}, {load.shape}")]
        for _ in range(options.starts if chosen else 0):
            with contextlib.ExitStack() as stack:
                clusters = [stack.enter_context(cluster.EtcdCluster(
                    3, stack.enter_context(tempfile.TemporaryDirectory(dir=directory)), flags_for(kind), kind=kind))
                    for kind in (options.member, options.vs)]
                for load in chosen:
                    report.add(load, measure(options, load, *clusters))
        if report.wants("failover"):
            failovers(report, options, directory)
        if report.wants("snapshot"):
            snapshots(report, options, directory)
            if options.apart:
                snapshots_apart(report, options, directory)
    bench.show_progress(None)
    report.finish(TITLE)


if __name__ == "__main__":
    main()
