#!/usr/bin/env tests/python
"""A client behind a proxy with default flags must see no error, lost lease or missing event that a direct client does not see,
the members must not send or receive much more for it, and the proxy must stay small.

Each case (comparison_cases.py) has its own cluster. Both clients run its workload at the same time, over equal links, and
the same fault hits both.
"""

import argparse
import contextlib
import dataclasses
import pathlib
import random
import shutil
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

from tests.clients import comparison_cases, outages, support
from tests.clients.comparison_cases import FIXED
from tests.clients.remote_cluster import RemoteCluster, jwt_flag
from tests.clients.workloads import DEADLINE_S, WORKLOADS, Case, Problem, Run
from tests.lib import cluster

MIRROR_START_S = 1.5  # lets the proxy mirror what the first passes have used; no verdict depends on it
SHOWN_PROBLEMS = 5
# A range that has been read twice is loaded once more. The rest covers health checks and a mirror's first costly event.
BYTES_FACTOR, SPARE_BYTES = 1.5, 1 << 20
# Keeping mirrors current costs a few messages per second, and each watch stream one. A mirror costs a few to start.
MESSAGES_FACTOR, SPARE_MESSAGES, SPARE_MESSAGES_PER_S = 1.5, 50, 10
MESSAGES_PER_MIRROR, MAX_MIRRORS = 5, 256
# Of the proxy's resident memory, beyond that at its start.
SPARE_MEMORY, MEMORY_PER_ITEM, MEMORY_PER_STREAM = 24 << 20, 32 << 10, 256 << 10


class Costs:
    """Of one case. Each list has the direct route, then the proxied one."""

    def __init__(self, remote: RemoteCluster) -> None:
        assert remote.routes[1].proxy
        self.remote, self.proxy = remote, remote.routes[1].proxy
        self.began, self.idle_memory = time.monotonic(), cluster.memory(self.proxy)
        self.sent = [0, 0]  # bytes from the members
        self.messages, self.seconds = [0, 0], 0.0  # to them, and in how long
        self.memory = 0  # the proxy's growth, at its peak

    def count_messages(self) -> None:
        """Only up to a fault, during which clients repeat their requests at their own pace."""
        self.messages = [sum(map(route.link.messages_carried, self.remote.members.endpoints)) for route in self.remote.routes]
        self.seconds = time.monotonic() - self.began

    def count_bytes(self) -> None:
        self.sent = [sum(map(route.link.bytes_carried, self.remote.members.endpoints)) for route in self.remote.routes]
        self.memory = cluster.memory(self.proxy, "VmHWM") - self.idle_memory

    def excess(self, case: Case) -> str | None:
        if self.memory > SPARE_MEMORY + MEMORY_PER_ITEM * case.items + MEMORY_PER_STREAM * case.streams:
            return "the proxy took too much memory"
        if WORKLOADS[case.workload].endless:
            return None
        if self.sent[1] > BYTES_FACTOR * self.sent[0] + SPARE_BYTES:
            return "the members sent more for the proxy"
        spare = SPARE_MESSAGES + (SPARE_MESSAGES_PER_S + case.streams) * self.seconds + MESSAGES_PER_MIRROR * min(case.items, MAX_MIRRORS)
        return "the proxy sent more messages" if self.messages[1] > MESSAGES_FACTOR * self.messages[0] + spare else None

    def __str__(self) -> str:
        direct, proxied = (f"{sent // 1000} kB and {messages} messages" for sent, messages in zip(self.sent, self.messages, strict=True))
        return f"{direct} directly, {proxied} proxied, {self.memory >> 20} MiB in the proxy"


def deploy(case: Case, options: argparse.Namespace, directory: pathlib.Path, stack: contextlib.ExitStack) -> RemoteCluster:
    kind = options.member if case.members == cluster.OURS else case.members
    flags = list(WORKLOADS[case.workload].member_flags)
    # On a busy machine, an election that no fault has caused would fail writes by chance.
    if case.fault in ("none", "reset", "unreachable", "leader-loss", "follower-loss"):
        flags.append("--election-timeout=3000")
    if case.members != cluster.OURS:
        flags.append("--log-level=error")  # etcd logs every slow request, which makes it slower still
    if case.users == "jwt":
        flags.append(jwt_flag(directory))
    remote = RemoteCluster(kind, directory, stack, flags)
    if case.users != "no":
        remote.enable_users()
    remote.peer_link.shape(case.peer_ms)
    leader = remote.leader()
    members = [each for each in remote.members if case.endpoints in ("all", "leader" if each is leader else "followers")]
    remote.route("direct", case.delay_ms, case.megabits, members)
    remote.add_proxy(remote.route("proxied", case.delay_ms, case.megabits, members), options.proxy)
    return remote


def interrupt(case: Case, remote: RemoteCluster, runs: list[Run], on_start: Callable[[], None]) -> None:
    outage = outages.OUTAGES[case.fault](remote)
    for run in runs:
        run.hold()
    outage.inject()
    for run in runs:
        run.release()
    on_start()
    outage.recover()


def stall(case: Case, remote: RemoteCluster, runs: list[Run], on_start: Callable[[], None]) -> None:
    for run in runs:
        run.stall()
    outages.stall(remote, case.fault, case.stall_ms / 1000, on_start)
    for run in runs:
        run.resume()


def exercise(case: Case, remote: RemoteCluster, chance: random.Random, costs: Costs) -> list[list[Problem]]:
    """Makes passes before, across, during and after the fault. Returns the problems on each route."""
    drivers = [remote.driver(route.name) for route in remote.routes]
    stuck: set[Run] = set()  # more passes would only wait for the same deadline again

    def make_pass(run: Run) -> float:
        seconds = 0.0 if run in stuck else run.make_pass()
        if seconds >= DEADLINE_S and run.problems():
            stuck.add(run)
        return seconds

    with ThreadPoolExecutor(2 * len(remote.routes)) as threads:
        runs = list(threads.map(lambda route, driver: Run(case, remote, route, driver, f"/{route.name}/"), remote.routes, drivers))
        for _ in range(2):
            pass_s = min(threads.map(make_pass, runs))
            time.sleep(MIRROR_START_S)
        if case.fault != "none":
            costs.count_messages()
            across = [threads.submit(make_pass, run) for run in runs]
            during: list[Future[float]] = []

            def start_passes() -> None:
                during.extend(threads.submit(lambda run, earlier: earlier.result() + make_pass(run), *each)
                              for each in zip(runs, across, strict=True))
            time.sleep(chance.uniform(0, pass_s / 2))
            (stall if case.fault in outages.STALLS else interrupt)(case, remote, runs, start_passes)
            for each in during:
                each.result()
        if WORKLOADS[case.workload].keeps_leases:
            time.sleep(case.ttl_s + 1)  # a lease that is no longer renewed expires
        list(threads.map(make_pass, runs))
    for route in remote.routes:
        if route.proxy:
            route.proxy.check_alive()
    if case.fault == "none":
        costs.count_messages()
    costs.count_bytes()
    return [run.problems() for run in runs]


def judge(case: Case, direct: list[Problem], proxied: list[Problem], costs: Costs) -> str:
    shared = {(problem.kind, problem.operation) for problem in direct}
    if WORKLOADS[case.workload].flawless and proxied:
        return "FAILED (the proxied client must succeed)"
    if any((problem.kind, problem.operation) not in shared for problem in proxied):
        return "FAILED (worse behind the proxy)"
    if direct and case.fault == "none":
        return "FAILED (without a fault, the direct client must succeed)"
    if not direct and (excess := costs.excess(case)):
        return f"FAILED ({excess})"
    return "no worse" if proxied else "ok"


def compare(case: Case, options: argparse.Namespace, directory: pathlib.Path) -> str | None:
    """Prints the verdict, and returns a line for a failure."""
    name = next((name for name, fixed in FIXED.items() if fixed == case), str(case))
    began, details, costs = time.monotonic(), [], None
    try:
        with contextlib.ExitStack() as stack:
            remote = deploy(case, options, directory, stack)
            costs = Costs(remote)
            direct, proxied = exercise(case, remote, random.Random(f"{options.seed} {case}"), costs)
        verdict = judge(case, direct, proxied, costs)
        details = [f"    {side}: {problem}\n" for side, problems in (("direct", direct), ("proxied", proxied))
                   for problem in problems[:SHOWN_PROBLEMS]]
    except (AssertionError, OSError, cluster.StartError) as error:
        verdict = f"FAILED ({support.describe(error)})"
    print(f"{verdict}: {name}, {time.monotonic() - began:.0f} s, {costs or 'not measured'}", "".join(details), sep="\n", end="", flush=True)
    if verdict.startswith("FAILED"):
        return f"{directory.name}: tests/clients/comparison_test.py --seed {options.seed} {name}"
    shutil.rmtree(directory)
    return None


# The releases without a workload's call or flag.
LACKING = {"range-stream": (cluster.ETCD_34, cluster.ETCD_354, cluster.ETCD_36), "watch-quiet": (cluster.ETCD_34, cluster.ETCD_354)}


def on_etcd(release: str, case: Case) -> Case:
    has_leases = case.workload == "lease" or "keep-alive" in case.workload
    items = min(case.items, comparison_cases.LEASES_AT_ETCD) if has_leases else case.items
    return dataclasses.replace(case, members=release, items=items)


def run_cases(options: argparse.Namespace, directory: pathlib.Path, _: contextlib.ExitStack) -> list[str]:
    drawn = [case for case in comparison_cases.draw(options.seed, options.draw) if case not in FIXED.values()]
    cases = options.cases or [*FIXED.values(), *drawn]
    if options.etcd:
        cases = list(filter(comparison_cases.comparable, dict.fromkeys(on_etcd(options.etcd, case) for case in cases)))
        cases = [case for case in cases if options.etcd not in LACKING.get(case.workload, ())]
    # Small cases mostly wait, but a large one can keep a core busy.
    with ThreadPoolExecutor(options.jobs) as small, ThreadPoolExecutor(options.jobs) as large:
        verdicts = [(large if case.items >= 1000 else small).submit(compare, case, options, directory / f"case-{number}")
                    for number, case in enumerate(cases)]
    return [failure for verdict in verdicts if (failure := verdict.result())]


if __name__ == "__main__":
    parser = support.argument_parser(__doc__, languages=())
    parser.add_argument("cases", nargs="*", type=comparison_cases.parse, metavar="CASE",
                        help=f"run only these: a case as printed, such as txn,items=1000,fault=reset, or {', '.join(FIXED)}")
    parser.add_argument("--draw", type=int, default=84, help="the number of drawn cases (default: %(default)s)")
    parser.add_argument("--etcd", choices=[kind for kind in cluster.KINDS if kind != cluster.OURS],
                        help="run all cases on this release, except those that are not comparable on etcd")
    parser.add_argument("--jobs", type=int, default=2, help="concurrent large cases, and as many small ones (default: %(default)s)")
    support.main(run_cases, parser.parse_args())
