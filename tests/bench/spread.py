"""Tables that show each figure as the median of its rounds, followed by their range."""

import statistics
from collections.abc import Mapping, Sequence

from tests.bench import paired

RATE, P99, CPU = "Per second", "p99 latency, ms", "CPU per operation, µs"
Figures = Mapping[str, float]  # one round, by column
Servers = Mapping[str, Sequence[Figures]]  # the rounds of each server, ours first


def of_load(report: Mapping[str, float]) -> Figures:
    """Converts a round of gatehouse-bench."""
    return {RATE: report["requests_per_s"], P99: report["p99_us"] / 1000, CPU: report["server_cpu_us_each"]}


def number(value: float) -> str:
    return f"{value:,.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def cell(rounds: Sequence[float]) -> str:
    median = number(statistics.median(rounds))
    return f"{median} ({number(min(rounds))}–{number(max(rounds))})" if len(rounds) > 1 else median


def ratio(ours: Sequence[Figures], theirs: Sequence[Figures], column: str) -> float:
    return paired.ratio([each[column] for each in ours], [each[column] for each in theirs]).median


def table(loads: Mapping[str, Servers], corner: str = "Workload") -> list[str]:
    """Markdown lines, one for each load and server."""
    rows = [(load, name, rounds) for load, servers in loads.items() for name, rounds in servers.items()]
    columns = list(rows[0][2][0])
    return [f"| {corner} | Server | {' | '.join(columns)} |", "|---|---|" + "---:|" * len(columns),
            *(f"| {load} | {name} | {' | '.join(cell([each[column] for each in rounds]) for column in columns)} |"
              for load, name, rounds in rows)]
