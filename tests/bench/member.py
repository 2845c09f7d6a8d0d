#!/usr/bin/env tests/python
"""gatehouse-member beside stock etcd: one member each, on one disk, the same load by turns.

    cmake --build build/release --target gatehouse-bench gatehouse-member
    tests/bench/member.py [--record] [--only REGEX]

Rates, latencies and CPU a request of puts, gets, ranges, counts, REST and watches; the resident memory and the restart of
a large store; what a put costs when the store is very large. Each row of loads() has its targets beside it.
"""

import argparse
import contextlib
import os
import pathlib
import re
import statistics
import tempfile
import time
from collections.abc import Sequence

from tests.bench import paired, spread
from tests.bench import side_by_side as bench
from tests.lib import cluster

TITLE = "One member"
KEYS = 10000
VALUE_BYTES = 256
PROBES = 500
RESTARTS = 5
FLAGS = ["--log-level=error", "--quota-backend-bytes=17179869184"]


class Load:
    """One row: an operation of gatehouse-bench in one shape. `targets` are (field, wanted ratio, at least?)."""

    def __init__(self, name, operation, shape, *flags, keys=KEYS, targets=(), longer=1):
        self.name, self.operation, self.keys, self.targets, self.longer = name, operation, keys, targets, longer
        connections, streams = shape
        self.flags = ["-c", str(connections), *([] if operation.startswith("rest") else ["-s", str(streams)]), *flags]
        self.shape = f"{connections} x {streams}"
        self.waits_for_disk = operation == "put" and shape == (1, 1)


def faster(times, cpu=None):
    return [("requests_per_s", times, True), *([("server_cpu_us_each", cpu, False)] if cpu else [])]


def loads():
    one, wide, deep = (1, 1), (64, 1), (16, 16)
    return [
        Load("put", "put", one, targets=faster(1.8)),
        Load("put", "put", wide, targets=faster(3, 1 / 5)),
        Load("put", "put", deep, targets=faster(4, 1 / 5)),
        Load("txn", "txn", deep),
        Load("get, linearizable", "get", one),
        Load("get, linearizable", "get", wide, targets=faster(4, 1 / 10)),
        Load("get, linearizable", "get", deep, targets=faster(12, 1 / 10)),
        Load("get, serializable", "get", one, "--serializable"),
        Load("get, serializable", "get", wide, "--serializable", targets=faster(4, 1 / 10)),
        Load("get, serializable", "get", deep, "--serializable", targets=faster(12, 1 / 10)),
        # Without pauses the tool takes a core for itself, and the tail is mostly a loop's wait for that core.
        Load("get, serializable, pauses of 2 ms", "get", wide, "--serializable", "--pause-ms", "2"),
        Load("range of 1,000 keys", "range", (16, 1), "--range-keys", "1000", targets=faster(4)),
        Load("put, REST", "rest-put", wide, targets=faster(5)),
        Load("get, REST", "rest-get", wide, targets=faster(5)),
        Load("events to 10,000 watchers", "watch", (16, 1), "--watchers", "10000", targets=[("events_per_s", 5, True)]),
    ]


def fdatasync_us(directory):
    """The median of fdatasync after a write of 512 bytes to a preallocated file, as a log does it."""
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        os.posix_fallocate(file.fileno(), 0, PROBES * 512)
        os.fsync(file.fileno())
        took = []
        for number in range(PROBES):
            os.pwrite(file.fileno(), os.urandom(512), number * 512)
            began = time.perf_counter()
            os.fdatasync(file.fileno())
            took.append((time.perf_counter() - began) * 1e6)
    return statistics.median(took)


def resident_mb(member):
    return cluster.memory(member) / 2**20


def run_bench(options, arguments):
    return bench.run(options, *arguments, "--value-size", str(VALUE_BYTES))


def measure(options, load, ours, theirs):
    bench.show_progress(f"{load.name}, {load.shape}")
    return run_bench(options, [
        load.operation, "--endpoint", ours.endpoint, "--vs", theirs.endpoint, "--pid", str(ours.process.pid), "--vs-pid",
        str(theirs.process.pid), *load.flags, "--keys", str(load.keys), "--rounds", str(options.rounds), "--duration",
        f"{options.seconds * load.longer:g}s"])


@contextlib.contextmanager
def pair(options, directory):
    """The two members, empty, both running."""
    with contextlib.ExitStack() as stack:
        own = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=directory)))
        yield [stack.enter_context(cluster.EtcdCluster(1, own / str(number), FLAGS, kind=kind)).members[0]
               for number, kind in enumerate((options.member, options.vs))]


class Report:
    """What has been measured, as lines of Markdown. Ours is the first of two columns."""

    def __init__(self, options, names, binaries):
        self.options, self.names, self.binaries = options, names, binaries
        self.rows, self.tables, self.verdicts, self.disk_us = [], [], [], []
        self.ratios = []
        self.tally = paired.Tally()
        self.runs: dict[Load, list[paired.Report]] = {}

    def wants(self, name):
        return re.search(self.options.only, name) is not None

    def probe(self, directory):
        self.disk_us.append(fdatasync_us(directory))

    def add(self, load: Load, result: paired.Report) -> None:
        """The row is made when the load has run at every start."""
        runs = self.runs.setdefault(load, [])
        runs.append(result)
        if len(runs) == self.options.starts:
            self.add_row(load, paired.pooled(runs))

    def add_row(self, load, result):
        unit = "events_per_s" if load.operation == "watch" else "requests_per_s"
        for name, target in zip(self.names, result["targets"]):
            middle = target["median"]
            rates = [one[unit] for one in target["rounds"]]
            self.rows.append(f"| {load.name} | {load.shape} | {name} | {middle[unit]:,.0f} | {min(rates):,.0f}..{max(rates):,.0f} | "
                             f"{middle['p50_us']:,.0f} | {middle['p99_us']:,.0f} | {middle['server_cpu_us_each']:.2f} |")
        columns = {unit: "per s", "p50_us": "p50", "p99_us": "p99", "server_cpu_us_each": "CPU"}
        ratios = {field: paired.ratio_in(result, field) for field in columns}
        ratio, ours = {field: ratios[field].median for field in columns}, result["targets"][0]["median"]
        self.rows.append(f"| {load.name} | {load.shape} | ratio | {ratio[unit]:.2f} | | {ratio['p50_us']:.2f} | "
                         f"{ratio['p99_us']:.2f} | {ratio['server_cpu_us_each']:.3f} |")
        figures = (self.tally.judge(f"{load.name}, {load.shape}, {column}", ratios[field], field == unit)
                   for field, column in columns.items())
        self.ratios.append(f"| {load.name} | {load.shape} | {' | '.join(figures)} |")
        for field, wanted, at_least in load.targets:
            self.verdicts.append(bench.verdict(f"{load.name}, {load.shape}, {field} to etcd's", ratio[field], wanted, at_least))
        if load.waits_for_disk:
            disk_us = statistics.median(self.disk_us)
            self.verdicts.append(bench.verdict("put, 1 x 1, p50 to the disk's fdatasync", ours["p50_us"] / disk_us, 1.3, False))
        if load.operation == "range":
            self.verdicts.append(bench.verdict(f"{load.name}, CPU us", ours["server_cpu_us_each"], 300, False))
        if load.operation == "count":
            self.verdicts.append(bench.verdict(f"{load.name}, requests/s", ours["requests_per_s"], 50000, True))

    def table(self, title, rows):
        self.tables += ["", f"| {title} | {' | '.join(self.names)} |", "|---|---:|---:|"]
        for name, values in rows.items():
            self.tables.append(f"| {name} | " + " | ".join(f"{value:,.2f}" for value in values) + " |")

    def compare(self, title: str, rows: dict[str, Sequence[Sequence[float]]], more_is_better: Sequence[str] = ()) -> None:
        """A table of what both have done by turns: {row: (our rounds, theirs)}."""
        self.tables += ["", f"| {title} | {' | '.join(self.names)} | ratio |", "|---|---:|---:|---:|"]
        for name, (ours, theirs) in rows.items():
            ratio = self.tally.judge(name, paired.ratio(ours, theirs), name in more_is_better)
            self.tables.append(f"| {name} | {spread.cell(ours)} | {spread.cell(theirs)} | {ratio} |")

    def tell(self, name: str, values: Sequence[float]) -> None:
        """One more row of the last compare(), which has no rounds to be judged by."""
        self.tables.append(f"| {name} | {values[0]:,.2f} | {values[1]:,.2f} | |")

    def facts(self):
        rounds = f"{self.options.rounds} alternating rounds"
        if self.options.starts > 1:
            rounds = f"{self.options.starts} starts with {rounds}"
        facts = [f"{rounds} of {self.options.seconds:g} s each, {KEYS:,} keys of {VALUE_BYTES} "
                 "bytes where nothing else is said; load by gatehouse-bench, one thread, C x S: connections x streams"]
        if self.options.idle_load:
            facts.append("the load at idle priority: it gives its core to a server that has work")
        if self.disk_us:
            facts.append(f"fdatasync of 512 bytes on this disk: {statistics.median(self.disk_us):.0f} us")
        return facts + [f"{name}: {bench.first_line(binary, '--version')}" for name, binary in zip(self.names, self.binaries)]

    def lines(self):
        head = ["| load | C x S | member | per s | lowest..highest | p50 us | p99 us | server CPU us each |",
                "|---|---|---|---:|---:|---:|---:|---:|"]
        return [*head, *self.rows, *self.tables, "", *self.verdicts]

    def finish(self, title: str) -> None:
        """Beside an earlier build only the ratios are told: our own figures and the targets stand beside etcd."""
        facts = [*self.facts(), paired.INTERVALS]
        if bench.is_etcd(self.names[1]):
            bench.finish(f"{title} beside stock etcd", facts, self.lines(), self.options.record)
            return
        head = [f"| times that of {self.names[1]} | C x S | per s | p50 | p99 | server CPU each |", "|---|---|---:|---:|---:|---:|"]
        bench.finish(f"{title} beside {self.names[1]}", facts, [*head, *self.ratios, *self.tables, "", str(self.tally)],
                     self.options.record)


def report_of_members(options):
    options.member = bench.measured(cluster.server_binary(options.member)) if options.member else bench.shipped(options)
    peer, options.vs = bench.peer(options.vs)
    names = ["gatehouse-member", peer]
    return Report(options, names, [cluster.server_binary(kind) for kind in (options.member, options.vs)])


def restart_seconds(member):
    """From its start to its first linearizable answer."""
    bench.show_progress(f"restart of {member.endpoint}")
    member.stop(timeout_s=120)
    began = time.perf_counter()
    member.start()
    return time.perf_counter() - began


def large_store(report, options, directory):
    """Counting many keys, then the memory and the restart with them: on members that hold nothing else."""
    # etcd takes a second or more for one of 16 at a time.
    load = Load(f"count of {options.many:,} keys", "count", (16, 1), keys=options.many, longer=max(1, 4 / options.seconds))
    memory, seconds, after = ([], []), ([], []), ([], [])
    for _ in range(options.starts):
        with pair(options, directory) as members:
            report.add(load, measure(options, load, *members))
            for which in (0, 1):
                memory[which].append(resident_mb(members[which]))
            for which, took in enumerate(paired.by_turns(members, min(RESTARTS, options.rounds), restart_seconds)):
                seconds[which].extend(took)
                after[which].append(resident_mb(members[which]))
    report.compare(f"{options.many:,} keys of {VALUE_BYTES} bytes", {
        "resident after the load, MB": memory, "restart to the first linearizable answer, s": seconds,
        "resident after the restart, MB": after})
    report.verdicts += [bench.verdict("resident, MB", statistics.median(memory[0]), 512 * options.many / 1e6, False),
                        bench.verdict("restart, s", statistics.median(seconds[0]), 0.7, False)]


def growth(report, options, directory):
    """What a put costs, in CPU time of the server, with few keys in the store and with very many."""
    costs = {}
    for keys in (KEYS, options.most):
        row = costs[f"among {keys:,} keys"] = []
        for kind in (options.member, options.vs):
            bench.show_progress(f"put among {keys:,} keys, {kind}")
            with tempfile.TemporaryDirectory(dir=directory) as own, cluster.EtcdCluster(1, own, FLAGS, kind=kind) as server:
                member = server.members[0]
                result = run_bench(options, ["put", "--endpoint", member.endpoint, "--pid", str(member.process.pid),
                                             "-c", "16", "-s", "16", "--keys", str(keys), "--rounds",
                                             str(options.rounds), "--duration", f"{options.seconds:g}s"])
                row.append(result["targets"][0]["median"]["server_cpu_us_each"])
    report.table("CPU us a put, 16 x 16", costs)
    few, most = costs.values()
    report.verdicts.append(bench.verdict(f"CPU of a put among {options.most:,} keys to that among {KEYS:,}",
                                         most[0] / few[0], 1.5, False))


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--member", help="a kind (tests/lib/cluster.py) or a program (default: the static member in --bin)")
    bench.add_peer_option(parser)
    bench.add_starts_option(parser)
    bench.add_idle_load_option(parser)
    parser.add_argument("--only", default="", help="a regular expression: rows whose name and shape it finds, 'large store' and 'growth'")
    parser.add_argument("--many", type=int, default=1_000_000, help="keys counted and kept over a restart")
    parser.add_argument("--most", type=int, default=10_000_000, help="keys among which a put is measured")
    parser.add_argument("--directory", default=bench.ROOT / "build", help="on the disk to measure (default: build)")
    return parser.parse_args()


def main():
    options = parse_arguments()
    bench.require_program(options.bin / "gatehouse-bench")
    report = report_of_members(options)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=options.directory) as scratch:
        directory = pathlib.Path(scratch)
        chosen = [load for load in loads() if report.wants(f"{load.name}, {load.shape}")]
        for _ in range(options.starts):
            with pair(options, directory) as members:
                for load in chosen:
                    if load.waits_for_disk:
                        report.probe(directory)
                    result = measure(options, load, *members)
                    if load.waits_for_disk:
                        report.probe(directory)
                    report.add(load, result)
        if report.wants("large store"):
            large_store(report, options, directory)
        if report.wants("growth"):
            growth(report, options, directory)
    bench.show_progress(None)
    report.finish(f"{TITLE} under a load of idle priority" if options.idle_load else TITLE)


if __name__ == "__main__":
    main()
