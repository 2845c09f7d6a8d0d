#!/usr/bin/env python3
"""Plants the bugs of bugs.txt in a copy of a source file, each behind a switch of its own.

  plant.py BUGS SOURCE COPY     SOURCE relative to the present directory, as bugs.txt names it
  plant.py BUGS --table FILE    their names and descriptions, as a C++ table

The production code knows nothing of it. A text that is not there exactly once is an error: the bug
has to be written anew for what the source has become.
"""
import json
import os
import sys


def read_bugs(path):
    bugs = []
    raft = True
    with open(path, encoding="utf-8") as file:
        for line in file.read().splitlines():
            if not line or line.startswith("#"):
                continue
            if line.startswith("["):
                raft = line == "[raft]"
            elif line.startswith("= "):
                bugs[-1]["report"] = line[2:]
            elif line.startswith("  "):
                bugs[-1]["what"] = line.strip()
            elif line.startswith("- "):
                bugs[-1]["old"] = line[2:]
            elif line.startswith("+ "):
                bugs[-1]["new"] = line[2:]
            else:
                name, source = line.split()
                bugs.append({"name": name, "source": source, "raft": raft, "what": "", "report": "",
                             "old": None, "new": None})
    return bugs


def plant(bugs, source, copy):
    with open(source, encoding="utf-8") as file:
        text = file.read()
    for bug in bugs:
        if bug["source"] != source or bug["old"] is None:
            continue
        if text.count(bug["old"]) != 1:
            sys.exit(f"{source} has the text of the planted bug {bug['name']} {text.count(bug['old'])} times, "
                     f"not once:\n  {bug['old']}")
        text = text.replace(bug["old"], bug["new"])
    os.makedirs(os.path.dirname(copy), exist_ok=True)
    with open(copy, "w", encoding="utf-8") as file:
        file.write('#include "tests/sim/planted.h"\nusing gatehouse::sim::planted;\n')
        file.write(f'#line 1 "{source}"\n{text}')


def main():
    bugs = read_bugs(sys.argv[1])
    if sys.argv[2] == "--table":
        with open(sys.argv[3], "w", encoding="utf-8") as file:
            for bug in bugs:
                if bug["what"]:
                    fields = ", ".join(json.dumps(bug[field]) for field in ("name", "what", "report", "raft"))
                    file.write(f"{{{fields}}},\n")
    else:
        plant(bugs, sys.argv[2], sys.argv[3])


if __name__ == "__main__":
    main()
