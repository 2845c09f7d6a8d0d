"""The files in recorded/, which list the latest release's flags, routes and metrics.

Each line is NAME => VALUE. Names with the same last word and value share a line: `member|proxy GET|HEAD /health` is four names.
"""

import collections
import itertools
import pathlib

HERE = pathlib.Path(__file__).resolve().parent
RELEASE = (HERE.parent / "lib/latest_release").read_text(encoding="utf-8").strip()
COMMAND = "tests/compatibility/recording_test.py --rewrite"
HEADER = f"# Release {RELEASE}, recorded by {COMMAND}. Do not edit."


def encode(items: dict[str, str]) -> str:
    rows = [(tuple(name.split(" ")), value) for name, value in items.items()]
    for position in reversed(range(max(len(words) for words, _ in rows) - 1)):
        alternatives = collections.defaultdict(list)
        merged = []
        for words, value in rows:
            if position < len(words) - 1:
                alternatives[words[:position], words[position + 1:], value].append(words[position])
            else:
                merged.append((words, value))
        rows = merged + [((*before, "|".join(sorted(each)), *after), value) for (before, after, value), each in alternatives.items()]
    rows.sort(key=lambda row: (row[0][-1], row))
    text = "".join([f"{HEADER}\n", *(f"{' '.join(words)} => {value}\n" for words, value in rows)])
    if decode(text) != items:
        raise ValueError(f"these contain a separator: {items.items() - decode(text).items()}")
    return text


def decode(text: str) -> dict[str, str]:
    header, *lines = text.splitlines()
    if header != HEADER:
        raise ValueError(f"this is not a recording of {RELEASE}; run {COMMAND}")
    return {" ".join(words): value for names, value in (line.split(" => ", 1) for line in lines)
            for words in itertools.product(*(word.split("|") for word in names.split(" ")))}


def read(part: str) -> dict[str, str]:
    return decode((HERE / f"recorded/{part}.txt").read_text(encoding="utf-8"))


def write(part: str, items: dict[str, str]) -> None:
    (HERE / f"recorded/{part}.txt").write_text(encode(items), encoding="utf-8")
