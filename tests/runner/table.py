"""Reads tests/table.toml, which gives each test's stage and the paths that it covers."""

import dataclasses
import re
import tomllib

from catalog import ROOT, Test


@dataclasses.dataclass(frozen=True)
class Row:
    pattern: str
    stage: str
    rank: int  # its position in the stage
    covers: tuple[str, ...]

    def matches(self, test: Test) -> bool:
        return any(re.fullmatch(self.pattern, name) for name in (test.name, test.program) if name)


ROWS = [Row(pattern, stage, rank, tuple(paths.split()))
        for stage, rows in tomllib.loads((ROOT / "tests/table.toml").read_text(encoding="utf-8")).items()
        for rank, (pattern, paths) in enumerate(rows.items())]


def row_of(test: Test) -> Row | None:
    return next((row for row in ROWS if row.matches(test)), None)
