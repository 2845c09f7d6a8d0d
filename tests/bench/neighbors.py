#!/usr/bin/env tests/python
"""What one heavy client costs the others, through a proxy with default flags and directly. Fails if a target is missed.

Each figure comes from one run of a case of tests/clients/neighbors_test.py, on a new cluster of three. Rows share their runs.
--rounds and --seconds are ignored.
"""

import argparse
import contextlib
import dataclasses
import fnmatch
import functools
import math
import os
import pathlib
import resource
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

from tests.bench import publish
from tests.bench import side_by_side as bench
from tests.clients import restart_test, support
from tests.clients.drivers import CallError
from tests.clients.neighbor_cases import FIXED, WRITE_CAPACITY, Case
from tests.clients.neighborhood import Neighborhood, Outcome
from tests.lib import cluster


@dataclasses.dataclass(frozen=True)
class Figure:
    value: float
    note: str = ""


class Runs:
    """Makes each run once."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.flood, self.restart = functools.cache(self._flood), functools.cache(self._restart)
        self.rate_beside_rival = functools.cache(self._rate_beside_rival)

    @contextlib.contextmanager
    def _neighborhood(self, case: Case, proxy: str | None = None) -> Iterator[Neighborhood]:
        member = self.options.member
        case = dataclasses.replace(case, members=cluster.kind_of(member))
        with tempfile.TemporaryDirectory(prefix="bench-") as directory, contextlib.ExitStack() as stack:
            yield Neighborhood(case, member, proxy or self.options.proxy, pathlib.Path(directory), stack)

    def _flood(self, case: Case, proxy: str | None = None) -> Outcome:
        with self._neighborhood(case, proxy) as neighborhood:
            outcome = neighborhood.flood(neighborhood.neighbor(), self.options.recovery_limit)
        if self.options.verbose:
            print(f"  {case}: {outcome}; neighbor's errors: {outcome.neighbor.errors}; "
                  f"{len(outcome.bystanders.failures)} of {outcome.bystanders.calls} small calls failed", flush=True)
        return outcome

    def _rate_beside_rival(self, case: Case, rival_in_flight: int) -> Figure:
        with self._neighborhood(case) as neighborhood:
            client = neighborhood.neighbor()
            rival = neighborhood.neighbor([member.endpoint for member in neighborhood.members],
                                          dataclasses.replace(case, in_flight=rival_in_flight))
            # The proxy first sees the members' latency without the rival.
            for _ in range(20):
                client.call_once()
            rival.start()
            client.start()
            time.sleep(case.seconds)
            return Figure(client.stop().rate, f"rival waits {1000 * rival.stop().median_s:.0f} ms")

    def _restart(self, way: str) -> tuple[int, float]:
        with self._neighborhood(restart_test.CASE) as neighborhood:
            return restart_test.replace_proxy(neighborhood, way)


Measure = Callable[[Runs, str], Figure | None]  # on a route


@dataclasses.dataclass(frozen=True)
class Row:
    unit: str
    measure: Measure
    at_most: float = math.inf
    at_least: float = -math.inf
    relative_to: str = ""  # the route by whose figure the proxy's is divided before it is compared with the target


def of(case: Case, figure: Callable[[Outcome], float]) -> Measure:
    def measure(runs: Runs, route: str) -> Figure:
        if route == "baseline":
            return Figure(figure(runs.flood(case, runs.options.baseline)))
        return Figure(figure(runs.flood(dataclasses.replace(case, route=route))))
    return measure


def beside_rival(load: str, in_flight: int, rival_in_flight: int) -> Row:
    case = Case(load, in_flight=in_flight, seconds=4, endpoints="leader")
    return Row("calls/s", lambda runs, route: runs.rate_beside_rival(dataclasses.replace(case, route=route), rival_in_flight),
               at_least=0.8, relative_to="direct")


def failed_probes(run: Outcome) -> float:
    return 100 * sum(not probe.passed for probe in run.health) / max(len(run.health), 1)


def after_restart(way: str, index: int) -> Measure:
    return lambda runs, route: Figure(runs.restart(way)[index]) if route == "proxy" else None


CASES = {name: dataclasses.replace(case, bystanders=12) for name, case in {
    "puts": Case("puts"), "uploads": FIXED["upload"], "pages": FIXED["abandoned-pages"],
    "patient-pages": FIXED["patient-pages"], "current-pages": FIXED["patient-current-pages"],
    "lists": FIXED["large-lists"], "sorted-lists": FIXED["abandoned-sorts"], "logins": FIXED["login-flood"],
    "failed-logins": Case("failed-logins", endpoints="leader"), "3x": FIXED["write-overload"],
    "10x": dataclasses.replace(FIXED["write-overload"], rate=10 * WRITE_CAPACITY)}.items()}
# Without a queue, concurrent lists end together. Too many would leave most of a run's work unfinished, and so uncounted.
PATIENT = {"puts": CASES["puts"], "distant-puts": Case("puts", link="distant"), "uploads": CASES["uploads"],
           "lists": Case("lists", in_flight=8), "sorted-lists": Case("sorted-lists", in_flight=16)}
FAST_LINK = ("puts", "lists", "sorted-lists", "logins", "failed-logins")
ROWS = {
    **{f"leases-{name}": Row("lost of 12", of(case, lambda run: run.bystanders.lost), at_most=0) for name, case in CASES.items()},
    **{f"p99-{name}": Row("s", of(CASES[name], lambda run: run.bystanders.p99_s), at_most=0.15) for name in FAST_LINK},
    **{f"first-{name}": Row("s", of(CASES[name], lambda run: run.bystanders.first_slowest_s), at_most=1.1, relative_to="direct")
       for name in FAST_LINK},
    "read-uploads": Row("ms, median", of(CASES["uploads"], lambda run: 1000 * run.bystanders.median_read_s), at_most=1.5,
                        relative_to="direct"),
    **{f"writes-{name}": Row("% of capacity", of(CASES[name], lambda run: 100 * run.neighbor.later_rate / WRITE_CAPACITY), at_least=90)
       for name in ("3x", "10x")},
    **{f"recovery-{name}": Row("s", of(CASES[name], lambda run: math.inf if run.recovery_s is None else run.recovery_s), at_most=1)
       for name in ("3x", "10x", "pages")},
    **{f"rate-{name}": Row("calls/s", of(case, lambda run: run.neighbor.rate), at_least=0.85, relative_to="baseline")
       for name, case in PATIENT.items()},
    "rival-puts": beside_rival("puts", 64, 500),
    "rival-writes": beside_rival("writes", 16, 32),
    **{f"{way}-logins": Row("logins", after_restart(way, 1), at_most=30) for way in restart_test.WAYS},
    **{f"{way}-leases": Row("lost of 100", after_restart(way, 0), at_most=0) for way in restart_test.WAYS},
    "memory-lists": Row("MB in a member", of(CASES["lists"], lambda run: run.member_memory / 1e6), at_most=300),
    **{f"health-{name}": Row("% failed", of(FIXED[f"patient-{name}"], failed_probes), at_most=0)
       for name in ("pages", "current-pages")},
}


def show(figure: Figure | None) -> str:
    if figure is None:
        return "-"
    if figure.value == math.inf:
        return "over the limit"
    return f"{figure.value:{'.0f' if figure.value >= 100 else '.3g'}}" + (f" ({figure.note})" if figure.note else "")


def report(name: str, row: Row, runs: Runs, table: list[str]) -> bool:
    """Prints a row, adds its figures to `table`, and returns whether its target is met."""
    standard = row.relative_to and (row.relative_to if runs.options.baseline else "direct")
    direct = row.measure(runs, "direct") if standard == "direct" or not runs.options.no_direct else None
    proxied = row.measure(runs, "proxy")
    assert proxied
    judged, target = proxied.value, f"at most {row.at_most:g}" if row.at_most < math.inf else f"at least {row.at_least:g}"
    if standard:
        divisor = row.measure(runs, standard)
        assert divisor
        judged = judged / divisor.value if divisor.value else math.inf
        target += f" x {standard}; is {judged:.2f}"
    met = row.at_least <= judged <= row.at_most
    table.append(f"| {name} | {row.unit} | {show(direct)} | {show(proxied)} |")
    print(f"{table[-1]} {target} | {'met' if met else 'MISSED'} |", flush=True)
    return met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"names or patterns, such as 'p99-*' or '*-3x': {', '.join(ROWS)}")
    parser.add_argument("--proxy", type=os.path.abspath, help="the proxy program (default: that of --bin)")
    parser.add_argument("--member", default=cluster.ETCD_37, help="a kind (tests/lib/cluster.py) or a program (default: %(default)s)")
    parser.add_argument("--baseline", type=os.path.abspath, metavar="PROXY",
                        help="a proxy without a queue, with which the rate-* rows compare (default: a direct connection)")
    parser.add_argument("--no-direct", action="store_true", help="omit the direct runs that no target needs")
    parser.add_argument("--recovery-limit", type=int, default=3, metavar="SECONDS",
                        help="how long to wait for writes to work again (default: %(default)s)")
    parser.add_argument("--verbose", action="store_true", help="print each run's case, errors and other figures")
    bench.add_options(parser)
    options = parser.parse_args()
    options.proxy = bench.measured(options.proxy) if options.proxy else bench.shipped(options, "gatehouse-proxy")
    for pattern in options.rows:
        if not fnmatch.filter(ROWS, pattern):
            parser.error(f"no row matches {pattern}")
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    runs, missed = Runs(options), 0
    table = ["| Row | Unit | Direct | Proxy |", "|---|---|---:|---:|"]
    print("| Row | Unit | Direct | Proxy | Target | |\n|---|---|---:|---:|---|---|", flush=True)
    for name in dict.fromkeys(name for pattern in options.rows or ["*"] for name in fnmatch.filter(ROWS, pattern)):
        try:
            missed += not report(name, ROWS[name], runs, table)
        except (AssertionError, OSError, CallError, cluster.StartError) as error:
            missed += 1
            print(f"| {name} | | | | | FAILED: {support.describe(error)} |", flush=True)
    if options.record:
        bench.finish(publish.NEIGHBOR, [f"single runs; three members of {options.member}; 12 bystanders"], table, write=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
