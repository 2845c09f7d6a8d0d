"""Reads commands from the manual, so that the guests run what a user would."""

import re

from tests.guest.machine import Guest
from tests.lib import cluster


def section(page: str, heading: str) -> str:
    text: str = (cluster.ROOT / "docs" / page).read_text(encoding="utf-8")
    found = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##+ |\Z)", text, re.MULTILINE | re.DOTALL)
    assert found, f"docs/{page} has no section {heading!r}"
    return found[1]


def blocks(page: str, heading: str) -> list[str]:
    return re.findall(r"^```sh[^\n]*\n(.*?)^```", section(page, heading), re.MULTILINE | re.DOTALL)


def follow(host: Guest, page: str, heading: str) -> str:
    """Writes each block that follows a line "`/PATH`:" to that file, and runs each shell block. Returns the last output."""
    found = re.findall(r"^(?:`(/\S+)`:\n\n)?```(\w*)[^\n]*\n(.*?)^```", section(page, heading), re.MULTILINE | re.DOTALL)
    assert found and all(path or language == "sh" for path, language, _ in found), f"cannot follow {heading!r} of docs/{page}"
    output = ""
    for path, _, text in found:
        if path:
            host.write(path, text)
        else:
            output = host.run(text)
    return output


def command(page: str, heading: str, start: str) -> str:
    """The first line of a shell block, or else the first inline code, that begins with `start`."""
    lines = [line.partition(" # ")[0].strip() for block in blocks(page, heading) for line in block.splitlines()]
    lines += [code.replace("\n", " ") for code in re.findall(rf"`({re.escape(start)}[^`]*)`", section(page, heading))]
    found = [line for line in lines if line.startswith(start)]
    assert found, f"section {heading!r} of docs/{page} has no command that begins with {start!r}"
    return found[0]
