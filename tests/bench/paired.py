"""Two servers measured by turns: the ratios within the rounds, and whether they tell one from the other."""

import dataclasses
import math
import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

CONFIDENCE = 0.99
INTERVALS = f"in parentheses: where the median of the ratios lies with {CONFIDENCE:.0%} confidence"

Report = dict[str, Any]  # what gatehouse-bench writes for --json
Costs = Sequence[Sequence[float]]  # of one server: for each column, its rounds


@dataclasses.dataclass(frozen=True)
class Ratio:
    """The median of ratios, and the interval that holds the true median with CONFIDENCE."""

    median: float
    low: float
    high: float

    def __str__(self) -> str:
        return f"{self.median:.2f}" + (f" ({self.low:.2f}..{self.high:.2f})" if math.isfinite(self.high) else "")

    def side(self) -> int:
        """1 if it is shown to be above 1, -1 if below, 0 if the rounds do not tell."""
        return (self.low > 1) - (self.high < 1)


class Tally:
    """Which of our figures are better than the other's, and which worse."""

    def __init__(self) -> None:
        self.names: dict[int, list[str]] = {-1: [], 0: [], 1: []}  # worse, not told apart, better

    def judge(self, name: str, of_ours: Ratio, more_is_better: bool = False) -> str:
        """Counts the figure, and returns its cell of a table."""
        self.names[of_ours.side() * (1 if more_is_better else -1)].append(name)
        return str(of_ours)

    def __str__(self) -> str:
        worse, alike, better = self.names.values()
        return f"- better: {len(better)} figures; not told apart: {len(alike)}; worse: {'; '.join(worse) or 'none'}"


def turns[Side](sides: Sequence[Side], rounds: int) -> Iterator[tuple[int, Side]]:
    """The round, from 1, and whose turn it is. Every other round goes in reverse: who comes first finds another machine."""
    for number in range(1, rounds + 1):
        for side in sides if number % 2 == 1 else reversed(sides):
            yield number, side


def by_turns[Side, Figure](sides: Sequence[Side], rounds: int, measure: Callable[[Side], Figure]) -> list[list[Figure]]:
    """The figures of each side, round by round."""
    figures: list[list[Figure]] = [[] for _ in sides]
    for _, which in turns(range(len(sides)), rounds):
        figures[which].append(measure(sides[which]))
    return figures


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> Ratio:
    """By the sign test, which assumes nothing of how the machine's noise is distributed. Fewer than 8 rounds bound nothing."""
    ratios = sorted(a / b if b else 1.0 if a == b else math.inf for a, b in zip(ours, theirs, strict=True))
    count = len(ratios)
    rank = 0  # of the bounds, from either end
    while 2 * sum(math.comb(count, below) for below in range(rank + 1)) / 2**count <= 1 - CONFIDENCE:
        rank += 1
    low, high = (ratios[rank - 1], ratios[-rank]) if rank else (0, math.inf)
    return Ratio(statistics.median(ratios), low, high)


def table_of_costs(other: str, columns: Sequence[str], rows: Mapping[str, Sequence[Costs]]) -> list[str]:
    """Lines of Markdown: the ratios of figures of which less is better, and their tally. Each row has ours, then the other's."""
    tally = Tally()
    lines = [f"| times that of {other} | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns)]
    for name, sides in rows.items():
        cells = (tally.judge(f"{name}, {column}", ratio(ours, theirs)) for column, ours, theirs in zip(columns, *sides, strict=True))
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return [*lines, "", str(tally)]


def ratio_in(report: Report, field: str) -> Ratio:
    ours, theirs = ([one[field] for one in target["rounds"]] for target in report["targets"])
    return ratio(ours, theirs)


def pooled(reports: Sequence[Report]) -> Report:
    """Reports of one load at two servers as if their rounds had been one run."""
    targets = []
    for side in (0, 1):
        rounds = [one for report in reports for one in report["targets"][side]["rounds"]]
        fields = reports[0]["targets"][side]["median"]
        targets.append({"rounds": rounds, "median": {field: statistics.median(one[field] for one in rounds) for field in fields}})
    return {"targets": targets}
