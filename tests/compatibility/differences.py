"""Finds differences between two releases and checks them against a list of accepted ones."""

import dataclasses
import re
from collections.abc import Sequence


@dataclasses.dataclass(frozen=True)
class Difference:
    name: str
    detail: str


@dataclasses.dataclass(frozen=True)
class Accepted:
    name: str
    detail: str  # a regular expression, so that another difference under the same name still fails
    changelog: str  # words from its entry in CHANGELOG.md

    def covers(self, difference: Difference) -> bool:
        return self.name == difference.name and bool(re.search(self.detail, difference.detail, re.DOTALL))


def between(previous: dict[str, str], current: dict[str, str]) -> list[Difference]:
    """What was removed or changed. An addition is compatible."""
    if not previous:
        raise ValueError("nothing was collected from the previous release")
    print(f"Compared {len(previous)} items; {len(current.keys() - previous.keys())} more are new")
    return [Difference(name, f"{value} -> {current.get(name, 'removed')}")
            for name, value in previous.items() if current.get(name) != value]


def judge(found: Sequence[Difference], accepted: Sequence[Accepted]) -> int:
    """Prints the verdicts and returns an exit code."""
    problems = [f"NOT ACCEPTED: {each.name}: {each.detail}" for each in found if not any(entry.covers(each) for entry in accepted)]
    for entry in accepted:
        if any(map(entry.covers, found)):
            print(f"Accepted: {entry.name}\n  {entry.changelog}")
        else:
            problems.append(f"NO LONGER OCCURS: {entry.name}; remove it from tests/compatibility/accepted.py")
    print(*problems, f"{len(found)} differences, {len(problems)} problems", sep="\n")
    return 1 if problems else 0
