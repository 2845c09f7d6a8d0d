"""Reads the tables of the generated reference pages."""

import re
from collections.abc import Iterator


def rows(page: str, depth: int) -> Iterator[tuple[str, list[str]]]:
    """The cells of each row, with the last heading of at most that depth."""
    heading = ""
    for line in page.splitlines():
        if found := re.match(rf"#{{2,{depth}}} (.*)", line):
            heading = found[1]
        elif line.startswith("| `"):
            yield heading, [cell.strip().replace("`", "") for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
