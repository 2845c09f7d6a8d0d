#!/usr/bin/env tests/python
"""Reads, watches and leases through a mirror of gatehouse-proxy beside `etcd grpc-proxy`, before one and the same member.

    cmake --build build/release --target gatehouse-bench gatehouse-proxy gatehouse-member
    tests/bench/proxy_mirror.py [--record] [--only REGEX]

Cached and linearizable gets, lists, events to many watchers of one range; then what is ours alone: leases kept alive, the
memory of a large mirror and of an idle proxy, and what 50 busy clients cost the member with a proxy between and without.
"""

import argparse
import contextlib
import pathlib
import re
import tempfile

from tests.bench import member as one_member
from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import cluster

TITLE = "Mirrors"
PREFIX = "gatehouse-bench/"
KEY_BYTES = 32
LEASES = 50_000
CLIENTS = 50


def loads():
    """The rows that both proxies have."""
    load, wide, deep = one_member.Load, (64, 1), (16, 16)
    return [
        load("get, serializable", "get", wide, "--serializable", targets=one_member.faster(1.7, 1 / 5)),
        load("get, serializable", "get", deep, "--serializable", targets=one_member.faster(3, 1 / 5)),
        load("get, linearizable", "get", wide),
        load("get, linearizable", "get", deep),
        load("range of 1,000 keys, serializable", "range", (16, 1), "--range-keys", "1000", "--serializable",
             targets=one_member.faster(5)),
        load("events to 10,000 watchers of one range", "watch", (16, 1), "--watchers", "10000", "--range-keys", "1", keys=1,
             targets=[("p50_us", 1 / 5, False), ("server_cpu_us_each", 1 / 5, False)]),
    ]


def metric(server, name, path="/metrics"):
    """The sum of the series that `name`, a regular expression, finds."""
    _, text = cluster.http_get(int(server.endpoint.rpartition(":")[2]), path)
    return sum(float(value) for value in re.findall(rf"(?m)^{name} (\S+)$", text.decode()))


def linearizable_to_cached(report: one_member.Report, options: argparse.Namespace, proxy: cluster.Proxy) -> None:
    """By turns: the rows of the two lie too far apart in time for a ratio."""
    def rate(words: list[str]) -> float:
        return one_member.run_bench(options, [*words, "--no-fill"])["targets"][0]["median"]["requests_per_s"]

    for connections, streams in ((64, 1), (16, 16)):
        words = ["get", "--endpoint", proxy.endpoint, "-c", str(connections), "-s", str(streams)]
        one_member.run_bench(options, words)  # writes the keys
        linearizable, cached = paired.by_turns([words, [*words, "--serializable"]], options.rounds, rate)
        report.verdicts.append(bench.verdict(f"linearizable get to cached get of gatehouse-proxy, {connections} x {streams}",
                                             paired.ratio(linearizable, cached).median, 0.9, True))


def leases(report, options, proxy):
    """All of them kept alive at once, each on a stream of its own; the member sees one stream."""
    bench.show_progress(f"{LEASES:,} leases")
    streams = 'grpc_server_started_total{.*"LeaseKeepAlive".*}'
    before = metric(proxy.member, streams)
    result = one_member.run_bench(options, [
        "lease-keepalive", "--endpoint", proxy.endpoint, "--pid", str(proxy.process.pid), "-c", "50", "-s",
        str(LEASES // 50), "--lease-ttl", "120", "--rounds", "1", "--duration", "10s"])
    rate = result["targets"][0]["median"]["requests_per_s"]
    report.alone("leases kept alive at once, one stream each", f"{LEASES:,}")
    report.alone("their keep-alives answered a second", f"{rate:,.0f}")
    report.alone("streams that the member saw of them", f"{metric(proxy.member, streams) - before:,.0f}")


def memory(report, options, directory, server):
    """Of a proxy that has nothing to do, and of one that mirrors very many keys."""
    bench.show_progress(f"{options.many:,} keys")
    one_member.run_bench(options, ["count", "--endpoint", server.endpoint, "-c", "16", "-s", "1", "--keys",
                                   str(options.many), "--rounds", "1", "--duration", "0.1s"])
    program = bench.shipped(options, "gatehouse-proxy")
    with cluster.Proxy([server.endpoint], program, directory / "idle", ["--log-level=info"]) as idle:
        resting_mb = one_member.resident_mb(idle)
    with cluster.Proxy([server.endpoint], program, directory / "large", [f"--mirror={PREFIX}"]) as large:
        cluster.wait_for(lambda: metric(large, "etcd_grpc_proxy_cache_keys_total", "/proxy/metrics") >= options.many, "the mirror to be whole", 120)
        mirrored_mb = one_member.resident_mb(large)
    raw = options.many * (KEY_BYTES + one_member.VALUE_BYTES)
    overhead = ((mirrored_mb - resting_mb) * (1 << 20) - raw) / options.many
    report.alone("resident, idle, MB", f"{resting_mb:.1f}")
    report.alone(f"resident with {options.many:,} keys of {KEY_BYTES} + {one_member.VALUE_BYTES} bytes mirrored, MB", f"{mirrored_mb:.1f}")
    report.alone("bytes a mirrored key beside its own", f"{overhead:.0f}")
    report.verdicts += [bench.verdict("resident of an idle proxy, MB", resting_mb, 20, False),
                        bench.verdict("bytes a mirrored key beside its own", overhead, 400, False)]


def relief(report, options, proxy):
    """The member's CPU a request of 50 clients, through the proxy and without it."""
    bench.show_progress("the member's part")
    pid = str(proxy.member.process.pid)
    for name, flags in (("serializable", ["--serializable"]), ("linearizable", [])):
        result = one_member.run_bench(options, [
            "get", "--endpoint", proxy.endpoint, "--pid", pid, "--vs", proxy.member.endpoint, "--vs-pid", pid, "-c", str(CLIENTS),
            "-s", "1", *flags, "--rounds", str(options.rounds), "--duration", f"{options.seconds:g}s"])
        behind, direct = (target["median"]["server_cpu_us_each"] for target in result["targets"])
        report.alone(f"the member's CPU us a {name} get of {CLIENTS} clients, with the proxy", f"{behind:.2f}")
        report.alone("the same without", f"{direct:.2f}")
        report.verdicts.append(bench.verdict(f"the member's CPU a {name} get behind the proxy to that without",
                                             behind / direct, 1 / 10, False))


class Report(one_member.Report):
    """And a table of what only ours is asked."""

    def alone(self, name, value):
        if not self.tables:
            self.tables += ["", f"| {self.names[0]} alone | |", "|---|---:|"]
        self.tables.append(f"| {name} | {value} |")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.add_argument("--member", help="a kind (tests/lib/cluster.py) or a program (default: the static member in --bin)")
    bench.add_peer_option(parser)
    bench.add_starts_option(parser)
    parser.add_argument("--only", default="", help="a regular expression: rows whose name and shape it finds, 'cached', 'leases', 'memory', 'relief'")
    parser.add_argument("--many", type=int, default=1_000_000, help="keys of the large mirror")
    return parser.parse_args()


def main():
    options = parse_arguments()
    bench.require_program(options.bin / "gatehouse-bench")
    program = bench.shipped(options, "gatehouse-proxy")
    peer, options.vs = bench.peer(options.vs)
    options.member = options.member or bench.shipped(options)
    stock = peer.startswith("etcd")
    report = Report(options, ["gatehouse-proxy", "etcd grpc-proxy" if stock else peer], [program, options.vs])
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        server = stack.enter_context(cluster.EtcdCluster(1, directory / "member", one_member.FLAGS, kind=options.member)).members[0]
        mirror = [f"--mirror={PREFIX}"]
        chosen = [load for load in loads() if report.wants(f"{load.name}, {load.shape}")]
        for _ in range(options.starts):
            with (cluster.Proxy([server.endpoint], program, directory / "ours", mirror) as ours,
                  cluster.Proxy([server.endpoint], options.vs, directory / "theirs", [] if stock else mirror) as theirs):
                for load in chosen:
                    report.add(load, one_member.measure(options, load, ours, theirs))
        with cluster.Proxy([server.endpoint], program, directory / "ours", mirror) as ours:
            ours.member = server
            for name, part in (("cached", linearizable_to_cached), ("leases", leases), ("relief", relief)):
                if report.wants(name):
                    part(report, options, ours)
        if report.wants("memory"):
            memory(report, options, directory, server)
    bench.show_progress(None)
    report.finish(TITLE)


if __name__ == "__main__":
    main()
