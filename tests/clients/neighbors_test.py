#!/usr/bin/env tests/python
"""With default flags, no application may take the cluster from the others.

In each case (neighbor_cases.py), a neighbor floods a new cluster for a few seconds. Bystanders must keep their leases and
locks, and none of their calls may fail. Nobody may get a wrong answer, and writes must work again afterward. The neighbor's own
calls may fail. If it floods from twenty hosts, so may the bystanders' in the first five seconds, but no more than directly.
Times are printed, but only tests/bench/neighbors.py judges them.

To see what happens without proxies, append ",route=direct" to a case.
"""

import argparse
import collections
import contextlib
import dataclasses
import pathlib
import shutil
import time

from tests.clients import neighbor_cases, support
from tests.clients.drivers import CallError
from tests.clients.neighbor_cases import FIXED, Case
from tests.clients.neighborhood import FLEETS_FIRST_BURST_S, Neighborhood, Outcome
from tests.lib import cluster

RECOVERY_LIMIT_S = 5
SHOWN_PROBLEMS = 5


def problems_of(case: Case, outcome: Outcome) -> list[str]:
    bystanders = outcome.bystanders
    problems = [f"{bystanders.lost} of {case.bystanders} bystanders lost their lease or lock"] if bystanders.lost else []
    if outcome.recovery_s is None:
        problems.append(f"the neighbor cannot write and read {RECOVERY_LIMIT_S} s after the overload")
    fleet = case.place == "twenty"
    unhealthy = sum(not probe.passed for probe in outcome.health if not fleet or probe.began_s >= FLEETS_FIRST_BURST_S)
    if case.route == "proxy" and unhealthy:
        problems.append(f"/health failed in {unhealthy} of {len(outcome.health)} probes")
    failures = [] if fleet and len(bystanders.failures) == bystanders.early_failures else bystanders.failures
    for what, texts in (("wrong answer", bystanders.wrong + outcome.neighbor.wrong), ("failed call of a bystander", failures)):
        problems += [f"{times} x {what}: {text}" for text, times in collections.Counter(texts).most_common(SHOWN_PROBLEMS)]
    return problems


def check_lists_reached_members(neighborhood: Neighborhood, outcome: Outcome) -> None:
    """Lists that a proxy can answer by itself would prove nothing."""
    load = neighborhood.case.sized_load()
    if load.kind.endswith("list") and load.kind != "current-list":
        received = outcome.neighbor.successes * (load.limit or load.keys) * load.value_bytes
        sent = neighborhood.count("etcd_network_client_grpc_sent_bytes_total")
        assert sent >= received, f"the members sent only {sent:.0f} of the {received} bytes that the neighbor has received"


def exercise(case: Case, options: argparse.Namespace, directory: pathlib.Path) -> tuple[Outcome, list[str]]:
    with contextlib.ExitStack() as stack:
        neighborhood = Neighborhood(case, options.member, options.proxy, directory, stack)
        neighbor = neighborhood.neighbor()
        outcome = neighborhood.flood(neighbor, RECOVERY_LIMIT_S)
        problems = problems_of(case, outcome)
        if not problems:
            # Its calls were valid. An earlier check would tell the proxy their cost before the first burst.
            neighbor.call_once()
            check_lists_reached_members(neighborhood, outcome)
        return outcome, problems


def early_failures_directly(case: Case, options: argparse.Namespace, directory: pathlib.Path) -> int:
    with contextlib.ExitStack() as stack:
        neighborhood = Neighborhood(dataclasses.replace(case, route="direct"), options.member, None, directory, stack)
        return neighborhood.flood(neighborhood.neighbor(), recovery_limit_s=0).bystanders.early_failures


def run_case(case: Case, options: argparse.Namespace, directory: pathlib.Path) -> str | None:
    """Prints the verdict, and returns a line for a failure."""
    began, outcome = time.monotonic(), None
    try:
        outcome, problems = exercise(case, options, directory)
        if not problems and case.route == "proxy" and (failed := outcome.bystanders.early_failures):
            directly = early_failures_directly(case, options, directory / "direct")
            if failed > directly:
                problems = [f"{failed} calls of a bystander failed in the first burst, but only {directly} directly"]
    except (AssertionError, OSError, CallError, cluster.StartError) as error:
        problems = [support.describe(error)]
    print(f"{'FAILED' if problems else 'ok'}: {case}, {time.monotonic() - began:.0f} s, {outcome or 'not measured'}",
          *problems, sep="\n    ", flush=True)
    if not problems:
        shutil.rmtree(directory)
        return None
    for data in list(directory.glob("*.etcd")):  # a flood of uploads leaves gigabytes
        shutil.rmtree(data)
    return f"{directory.name}: tests/clients/neighbors_test.py {case}"


def run_cases(options: argparse.Namespace, directory: pathlib.Path, _: contextlib.ExitStack) -> list[str]:
    """One at a time, because a case can keep every core busy."""
    cases = options.cases or [*FIXED.values(), *neighbor_cases.draw(options.seed, options.draw)]
    return [failure for number, case in enumerate(cases) if (failure := run_case(case, options, directory / f"case-{number}"))]


if __name__ == "__main__":
    parser = support.argument_parser(__doc__, languages=())
    parser.add_argument("cases", nargs="*", type=neighbor_cases.parse, metavar="CASE",
                        help=f"run only these: a case as printed, such as lists,deadline_ms=1000,protocol=rest, or {', '.join(FIXED)}")
    parser.add_argument("--draw", type=int, default=66, help="the number of drawn cases (default: %(default)s)")
    support.main(run_cases, parser.parse_args())
