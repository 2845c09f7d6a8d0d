#!/usr/bin/env tests/python
"""What a proxy caches and coalesces without configuration, and what that costs the members. See README.md."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import itertools
import os
import pathlib
import random
import re
import sys
import time
from collections.abc import Callable, Iterator, Sequence

from tests.bench import paired, pipelined_reads
from tests.bench import side_by_side as bench
from tests.bench.proxy_setups import Plain, Production, Server
from tests.lib import cluster, etcd_grpc, seeds
from tests.lib.etcd_grpc import message

TITLE = "Caching without configuration"
OURS, FORWARDING, ETCD = "gatehouse", "forwarding", "etcd"
FAILED = "FAILED:"
VALUE = b"v" * 100
KEYS = [b"/app/config/%02d/%d" % (directory, number) for directory in range(50) for number in range(4)]
READS_PER_S = len(KEYS) // 5
WRITES_PER_S = 5
PREFIXES, CONNECTIONS, WATCHERS = 10, 20, 1000
PUTS_PER_TXN = 100
MIB = 1 << 20
FROM_MEMORY = r'gatehouse_proxy_cache_requests_total\{result="(?:hit|stale_wait)"\}'
SEED = seeds.choose(default=1)


@dataclasses.dataclass
class Cost:
    """What all members together did per second."""

    calls: dict[str, float]  # by method
    received: float  # messages on streams
    sent: float
    cpu_ms: float

    @property
    def requests(self) -> float:
        return sum(self.calls.values()) + self.received

    def cells(self) -> list[str]:
        calls = ", ".join(f"{method} {rate:.1f}" for method, rate in sorted(self.calls.items()) if rate)
        return [calls or "none", *(f"{figure:.1f}" for figure in (self.received, self.sent, self.cpu_ms))]


# By load: the scenario's own figure, if it has one, and the members' cost.
Results = dict[str, tuple[float | None, Cost]]


def total(page: str, series: str) -> float:
    return sum(map(float, re.findall(rf"(?m)^{series} (\S+)$", page)))


def scrape(servers: Sequence[Server]) -> str:
    return "".join(server.scrape() for server in servers)


def cpu_s(servers: Sequence[Server]) -> float:
    return bench.cpu_seconds(server.daemon.process.pid for server in servers)


def cost_of(members: Sequence[Server], load: Callable[[float], None], seconds: float) -> Cost:
    before = scrape(members)
    began, cpu_before = time.monotonic(), cpu_s(members)
    load(seconds)
    elapsed, cpu = time.monotonic() - began, cpu_s(members) - cpu_before
    after = scrape(members)
    if elapsed > 1.05 * seconds:
        print(f"Warning: {seconds:g} s of load took {elapsed:.1f} s; the machine is too busy.", file=sys.stderr)

    def rate(name: str, label: str) -> float:
        series = rf"grpc_server_{name}_total\{{.*{label}.*\}}"
        return (total(after, series) - total(before, series)) / seconds

    calls = {method: rate("started", f'grpc_method="{method}"') for method in set(re.findall(r'grpc_method="(\w+)"', after))}
    return Cost(calls, rate("msg_received", '"bidi_stream"'), rate("msg_sent", '_stream"'), 1000 * cpu / seconds)


def ticks(per_s: int, seconds: float) -> Iterator[int]:
    began = time.monotonic()
    for tick in range(round(per_s * seconds)):
        yield tick
        time.sleep(max(0, began + (tick + 1) / per_s - time.monotonic()))


def fill(member: Server, keys: Sequence[bytes]) -> None:
    """The keys must have the same length."""
    head, _, tail = message(f2=message(f2=message(f1=keys[0], f2=VALUE))).partition(keys[0])
    with member.client() as client, concurrent.futures.ThreadPoolExecutor(8) as pool:
        def put(first: int) -> None:
            client.call(etcd_grpc.TXN, b"".join(head + key + tail for key in keys[first:first + PUTS_PER_TXN]))
        list(pool.map(put, range(0, len(keys), PUTS_PER_TXN)))


def reads(options: argparse.Namespace, members: Sequence[Server], name: str, proxy: Server) -> Results:
    fill(members[0], KEYS)
    keys = itertools.cycle(random.Random(SEED).sample(KEYS, len(KEYS)))
    with proxy.client() as reader, members[0].client() as writer:
        def read(seconds: float, writes: bool = False) -> None:
            for tick in ticks(READS_PER_S, seconds):
                if reader.value(key := next(keys), serializable=True) != VALUE:
                    raise RuntimeError(f"{name} returned a wrong value for {key!r}")
                if writes and tick % (READS_PER_S // WRITES_PER_S) == 0:
                    writer.put(f"/app/unrelated/{tick}", VALUE)

        def measure(writes: bool) -> tuple[float, Cost]:
            before = 0 if name == ETCD else total(proxy.scrape(), FROM_MEMORY)
            cost = cost_of(members, lambda seconds: read(seconds, writes), options.seconds)
            hits_per_s = (READS_PER_S - cost.calls.get("Range", 0) if name == ETCD else
                          (total(proxy.scrape(), FROM_MEMORY) - before) / options.seconds)
            return 100 * hits_per_s / READS_PER_S, cost

        time.sleep(2)  # the proxy's login and the commit of the keys are not idle cost
        idle = cost_of(members, time.sleep, options.seconds / 2)
        read(options.warm_up)
        return {"idle": (None, idle), "reads": measure(False), "reads and writes": measure(True)}


def watches(options: argparse.Namespace, members: Sequence[Server], name: str, proxy: Server) -> Results:
    with contextlib.ExitStack() as stack:
        writer = stack.enter_context(members[0].client())
        streams = [stack.enter_context(proxy.client()).watch() for _ in range(CONNECTIONS)]
        per_prefix = WATCHERS // CONNECTIONS // PREFIXES
        for stream, _, prefix in itertools.product(streams, range(per_prefix), range(PREFIXES)):
            response = stream.create(f"/app/watched/{prefix}/", f"/app/watched/{prefix}0")
            if response is None or response.canceled:
                raise RuntimeError(f"{name} refused a watcher: {response.reason if response else stream.stream.error}")
        revisions: list[int] = []

        def write(seconds: float) -> None:
            revisions.extend(writer.put(f"/app/watched/{tick % PREFIXES}/key", VALUE).revision for tick in ticks(WRITES_PER_S, seconds))

        write(options.warm_up)
        cost = cost_of(members, write, options.seconds)
        watchers = total(scrape(members), "etcd_debugging_mvcc_watcher_total")
        expected = sorted(revisions * per_prefix)
        for stream in streams:
            if sorted(kv.mod_revision for _, kv, _ in stream.events(len(expected))) != expected:
                raise RuntimeError(f"{name} lost or repeated an event")
        return {"watches": (watchers, cost)}


def start_members(stack: contextlib.ExitStack, options: argparse.Namespace, setup: str) -> Plain | Production:
    return Plain(stack, options.bin) if setup == "plain" else Production(stack, options.bin, options.password)


def command(options: argparse.Namespace, name: str) -> tuple:
    if name == ETCD:
        return (cluster.server_binary(options.etcd),)
    return options.bin / "gatehouse-proxy", "--mirror-by-use=false" if name == FORWARDING else "--mirror-borrow-for-watches"


def table(head: Sequence[str], rows: Sequence[Sequence[str]], verdicts: Sequence[str]) -> list[str]:
    return [*(f"| {' | '.join(row)} |" for row in (head, ["---"] * len(head), *rows)), "", *verdicts, ""]


def report(results: dict[tuple[str, str], Results], column: str, target: float, at_least: bool) -> list[str]:
    rows, verdicts = [], []
    for (setup, name), loads in results.items():
        for load, (figure, cost) in loads.items():
            rows.append([setup, load, name, "" if figure is None else f"{round(figure, 1):g}", *cost.cells()])
            if name != OURS or figure is None:
                continue
            verdicts.append(bench.verdict(f"{setup}, {load}: {column}", figure, target, at_least))
            if (setup, FORWARDING) in results:
                _, base = results[setup, FORWARDING][load]
                if load != "watches":  # forwarded watchers send no requests
                    verdicts.append(bench.verdict(f"{setup}, {load}: members' requests/s", cost.requests, base.requests, False))
                verdicts.append(bench.verdict(f"{setup}, {load}: members' CPU ms/s", cost.cpu_ms, base.cpu_ms, False))
    return table(["set-up", "load", "proxy", column, "members' calls/s", "stream messages in/s", "out/s", "members' CPU ms/s"],
                 sorted(rows, key=lambda row: row[:2]), verdicts)


def light_scenarios(options: argparse.Namespace) -> Iterator[str]:
    """Runs all set-ups and proxies at once, each with its own members. Each scenario gets new proxies."""
    with contextlib.ExitStack() as stack:
        clusters = {(setup, name): start_members(stack, options, setup) for setup in options.setups for name in options.proxies}
        for scenario, target in ((reads, ("% from memory", 95, True)), (watches, ("watchers at the members", 20, False))):
            if scenario.__name__ not in options.scenarios:
                continue
            bench.show_progress(scenario.__name__)
            with contextlib.ExitStack() as running, concurrent.futures.ThreadPoolExecutor(len(clusters)) as pool:
                proxies = {case: running.enter_context(each.proxy(*command(options, case[1]))) for case, each in clusters.items()}
                runs = {case: pool.submit(scenario, options, each.members, case[1], proxies[case]) for case, each in clusters.items()}
                yield from report({case: run.result() for case, run in runs.items() if not run.exception()}, *target)
                yield from (f"{FAILED} {scenario.__name__}, {', '.join(case)}: {run.exception()!r}\n"
                            for case, run in runs.items() if run.exception())


def unique(options: argparse.Namespace, setup: str) -> list[str]:
    """Two proxies of one cluster take turns, and each reads every key once."""
    keys = [b"/app/unique/%08d/%08d" % (number * options.directories // options.keys, number) for number in range(options.keys)]
    other, baseline = ("earlier build", (options.vs / "gatehouse-proxy",)) if options.vs else (FORWARDING, command(options, FORWARDING))
    with contextlib.ExitStack() as stack:
        servers = start_members(stack, options, setup)
        fill(servers.members[0], keys)
        for member in servers.members:
            with member.client() as client:
                client.range(keys[0])  # a linearizable read waits until this member has all keys
        random.Random(SEED).shuffle(keys)
        proxies = {name: stack.enter_context(servers.proxy(*words, f"--mirror-max-bytes={options.mirror_mib * MIB}"))
                   for name, words in ((OURS, command(options, OURS)), (other, baseline))}
        at_start = {name: cpu_s([proxy]) for name, proxy in proxies.items()}
        members_cpu, mirror_mib = dict.fromkeys(proxies, 0.0), dict.fromkeys(proxies, 0.0)
        for number, name in paired.turns(list(proxies), options.rounds):
            bench.show_progress(f"unique, {setup}: round {number} of {options.rounds}")
            before = cpu_s(servers.members)
            pipelined_reads.read(proxies[name], keys[number - 1::options.rounds], VALUE)
            members_cpu[name] += cpu_s(servers.members) - before
            mirror_mib[name] = max(mirror_mib[name], total(proxies[name].scrape(), "gatehouse_proxy_cache_bytes") / MIB)
        # The total, unlike a median of rounds, includes rare work such as loading a mirror.
        cpu = {name: cpu_s([proxy]) - at_start[name] for name, proxy in proxies.items()}
        rows = [[setup, name, *(f"{figure:.1f}" for figure in (
            100 * total(proxy.scrape(), FROM_MEMORY) / len(keys), mirror_mib[name], cluster.memory(proxy.daemon, "VmHWM") / MIB,
            1e6 * cpu[name] / len(keys), 1e6 * members_cpu[name] / len(keys)))] for name, proxy in proxies.items()]
    return table([f"{len(keys):,} unique keys", "proxy", "% from memory", "most mirror MiB after a round", "peak RSS MiB",
                  "proxy's CPU us/read", "members' CPU us/read"], rows,
                 [bench.verdict(f"{setup}, unique: mirror MiB", mirror_mib[OURS], options.mirror_mib, False),
                  bench.verdict(f"{setup}, unique: proxy's CPU relative to {other}", cpu[OURS] / cpu[other], 1.1, False)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    parser.set_defaults(seconds=20, rounds=50)
    for flag, choices in (("--scenarios", ("reads", "watches", "unique")), ("--setups", ("plain", "production")),
                          ("--proxies", (OURS, FORWARDING, ETCD))):
        parser.add_argument(flag, nargs="+", choices=choices, default=choices, help="default: all")
    parser.add_argument("--vs", type=lambda given: pathlib.Path(given).resolve(), metavar="DIRECTORY",
                        help="unique: the build to compare with (default: this one with --mirror-by-use=false)")
    parser.add_argument("--etcd", default=cluster.ETCD_37, help="a kind (tests/lib/cluster.py) or a program named etcd")
    parser.add_argument("--password", action="store_true", help="production: clients log in instead of relying on certificates")
    parser.add_argument("--warm-up", type=float, default=30, help="reads, watches: unmeasured seconds (default: %(default)s)")
    parser.add_argument("--keys", type=int, default=1_000_000, help="unique: number of keys (default: %(default)s)")
    parser.add_argument("--directories", type=int, default=1000, help="unique: number of directories (default: %(default)s)")
    parser.add_argument("--mirror-mib", type=int, default=64, help="unique: --mirror-max-bytes, in MiB (default: %(default)s)")
    options = parser.parse_args()
    os.environ.pop("GATEHOUSE_PROXY", None)  # it would replace every proxy
    bench.require_program(options.bin / "gatehouse-proxy")
    options.bin = bench.shipped_directory(options)
    lines = list(light_scenarios(options)) if {"reads", "watches"} & set(options.scenarios) else []
    if "unique" in options.scenarios:
        lines += [line for setup in options.setups for line in unique(options, setup)]
    bench.show_progress(None)
    facts = [f"three members; seed {SEED}; reads and watches measured for {options.seconds:g} s after {options.warm_up:g} s"]
    failed = any(line.startswith(FAILED) for line in lines)
    bench.finish(TITLE, facts, lines, options.record and not failed)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
