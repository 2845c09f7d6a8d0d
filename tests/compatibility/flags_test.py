#!/usr/bin/env tests/python
"""Every command, flag and route key in the previous release's --help still exists, with the same type and default."""

import re
import sys

import references

from tests.compatibility import accepted, differences, recording, reference_pages, support


def flags(programs: support.Programs) -> dict[str, str]:
    servers = "\n".join(references.flags_page(programs.member, programs.proxy))
    commands = "\n".join(references.commands_page(programs.ctl))
    found = {f"gatehousectl {name}": "command" for name in re.findall(r"(?m)^##+ ([a-z].*)", commands)}
    for prefix, page, depth in (("", servers, 2), ("gatehousectl ", commands, 6)):
        rows = list(reference_pages.rows(page, depth))
        assert rows, f"no flags in:\n{page}"
        for heading, (flag, default, _) in rows:
            names, _, kind = flag.replace(", ", ",").partition(" ")
            spellings = names.split(",")
            for name in spellings:
                found[f"{prefix}{heading} {name}"] = f"{spellings[-1]} {kind or 'switch'}, default {default!r}"
    return found


if __name__ == "__main__":
    current = support.argument_parser(__doc__).parse_args().current
    sys.exit(differences.judge(differences.between(recording.read("flags"), flags(current)), accepted.FLAGS))
