#!/usr/bin/env python3
"""Copies selected figures from results.md into docs/performance.md, its chart and the README.

A page marks each table with <!-- generated: NAME --> and <!-- end -->; the text outside the markers is left alone.
"""

import html
import pathlib
import re
from collections.abc import Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = "tests/bench/results.md"
PAGES = ("README.md", "docs/performance.md")
CHART = "docs/images/throughput.svg"
MISSING = "not measured"

ONE, THREE, MIRRORS = "One member beside stock etcd", "Three members beside stock etcd", "Mirrors beside stock etcd"
FORWARDED, LARGE, CLIENTS, TLS = "Linearizable get through the proxy", "Large databases", "Many clients", "TLS"
RESPONSES, KUBERNETES, PREVIOUS = "Large responses", "Kubernetes", "One member beside 5d0c108"
WRITES, ETCD_TOOL = "Puts on three members", "etcd's benchmark tool"
FIXED_PUTS, SEQUENTIAL_PUTS, SATURATED_PUTS = "200 puts per second", "One sequential writer", "Saturated, 16 × 16"
SUSTAINED = {"one": "Sustained updates", "three": "Sustained updates, three members", "long": "Sustained updates, long run"}

# A label, then the section of results.md and the leading cells of the rows to take from it.
Selection = tuple[str, ...]
MEMBER_LOADS = [
    ("Put, 1 × 1", ONE, "put", "1 x 1"),
    ("Put, 64 × 1", ONE, "put", "64 x 1"),
    ("Put, 16 × 16", ONE, "put", "16 x 16"),
    ("Get, 1 × 1", ONE, "get, linearizable", "1 x 1"),
    ("Get, 64 × 1", ONE, "get, linearizable", "64 x 1"),
    ("Get, 16 × 16", ONE, "get, linearizable", "16 x 16"),
    ("Range of 1,000 keys, 16 × 1", ONE, "range of 1,000 keys", "16 x 1"),
    ("REST put, 64 × 1", ONE, "put, REST", "64 x 1"),
    ("REST get, 64 × 1", ONE, "get, REST", "64 x 1"),
    ("Events to 10,000 watchers", ONE, "events to 10,000 watchers", "16 x 1"),
    ("3 members: put, 64 × 1", THREE, "put", "64 x 1"),
    ("3 members: put, 16 × 16", THREE, "put", "16 x 16"),
    ("3 members: follower get, 16 × 16", THREE, "get of a follower, linearizable", "16 x 16"),
]
PROXY_LOADS = [
    ("Forwarded get, 16 × 16", FORWARDED, "16 x 16"),
    ("Mirrored get, 64 × 1", MIRRORS, "get, linearizable", "64 x 1"),
    ("Mirrored get, 16 × 16", MIRRORS, "get, linearizable", "16 x 16"),
    ("Mirrored serializable range of 1,000 keys, 16 × 1", MIRRORS, "range of 1,000 keys, serializable", "16 x 1"),
    ("Mirrored events to 10,000 watchers", MIRRORS, "events to 10,000 watchers of one range", "16 x 1"),
]
HEADLINES = [
    ("Kubernetes writes per second with p99 under 50 ms, three members, mutual TLS", KUBERNETES, "local disk"),
    ("The same with 2 ms added to each sync, as on a cloud disk", KUBERNETES, "2 ms added to each sync"),
]
FAILOVER = ("Leader killed: median time to the next write, s", THREE, "to the first accepted write, median, s")
MEMORY = [
    ("Memory after writing 1 million 256-byte values, MB", ONE, "resident after the load, MB"),
    ("Memory after a restart with that data, MB", ONE, "resident after the restart, MB"),
]
RECOVERY = [
    *MEMORY,
    ("Time from that restart to the first read, s", ONE, "restart to the first linearizable answer, s"),
    FAILOVER,
    ("Leader killed: longest time to the next write, s", THREE, "at worst, s"),
    ("New member: database to transfer, MB", THREE, "database, MB"),
    ("New member: time to the first read, s", THREE, "start of a new member to its first linearizable answer, s"),
    ("Put p99 before the transfer, ms", THREE, "put p99 of the leader before, ms"),
    ("Put p99 during the transfer, shared disk, ms", THREE, "put p99 meanwhile, ms"),
]
CROWDS = [
    ("Event, 100,000 watchers", CLIENTS, "an event, 100,000 watchers"),
    ("Get, 10,000 connections", CLIENTS, "a get, 10,000 connections"),
    ("Event, 1,000 simulated proxies", CLIENTS, "an event, 1,000 proxies"),
]
TLS_COSTS = [
    ("Handshake", TLS, "handshake"),
    ("Handshake with a client certificate", TLS, "handshake with a client's certificate"),
    ("Get, 16 × 4", TLS, "get, 16 x 4"),
    ("Put, 16 × 4", TLS, "put, 16 x 4"),
    ("Range of 1,000 keys, 4 × 1", TLS, "list of 1,000 keys of 256 bytes, 4 x 1"),
]


class Results:
    """The tables of results.md. A figure that a partial run left out reads as MISSING."""

    def __init__(self, text: str) -> None:
        self.sections = {part.partition("\n")[0]: part for part in re.split(r"(?m)^## ", text)}

    def rows(self, section: str, *key: str) -> list[list[str]]:
        """The remaining cells of the rows that start with `key`."""
        lines = re.findall(r"(?m)^\|(.*)\|$", self.sections.get(section, ""))
        cells = [[cell.strip() for cell in line.split("|")] for line in lines]
        return [row[len(key):] for row in cells if tuple(row[:len(key)]) == key]

    def tables(self, section: str) -> str:
        """All tables of a section, unchanged."""
        return "\n".join(re.findall(r"(?m)(?:^\|.*\n)+", self.sections.get(section, ""))) or MISSING + "\n"

    def figure(self, selection: Selection, row: int, column: int) -> str:
        try:
            text = self.rows(*selection[1:])[row][column]
            value = float(text.replace(",", ""))
        except (IndexError, ValueError):
            return MISSING
        return f"{value:,.0f}" if value >= 100 else text

    def across(self, selection: Selection, columns: int = 2, row: int = 0) -> list[str]:
        """For tables with one column per server."""
        return [selection[0], *(self.figure(selection, row, column) for column in range(columns))]

    def paired(self, selection: Selection, columns: Sequence[int]) -> list[str]:
        """For tables with one row per server: "ours / theirs" for each column."""
        return [selection[0], *(" / ".join(self.figure(selection, row, column) for row in (0, 1)) for column in columns)]


def table(head: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---", *["---:"] * (len(head) - 1)], *rows])


def tables(results: Results) -> dict[str, str]:
    loads = ["Workload", "Per second", "p99 latency, µs", "CPU per operation, µs"]
    rates = [(f"{name} per second, one member, 256 in flight", ONE, key, "16 x 16")
             for name, key in (("Puts", "put"), ("Linearizable gets", "get, linearizable"))]
    sizes = [row[0] for row in results.rows(LARGE) if row[1] == "Gatehouse"]
    etcd = re.search(r"etcd \d[\d.]+", results.sections.get(ONE, ""))
    return {
        "summary": table(["", "Gatehouse", etcd[0] if etcd else "etcd"],
                         [results.across(each) for each in HEADLINES]
                         + [[rate[0], results.figure(rate, 0, 1), results.figure(rate, 1, 1)] for rate in rates]
                         + [results.across(each) for each in (FAILOVER, *MEMORY)]),
        "members": table(loads, [results.paired(load, (1, 4, 5)) for load in MEMBER_LOADS]),
        "proxy": table(loads, [results.paired(load, (1, 4, 5)) for load in PROXY_LOADS]),
        "recovery": table(["", "Gatehouse", "etcd"], [results.across(each) for each in RECOVERY]),
        "databases": table(["Database", "Put CPU, µs", "Get CPU, µs", "Startup, s", "Compaction, s", "Heap per key, bytes"],
                           [results.paired((size, LARGE, size), range(1, 6)) for size in sizes]),
        "clients": table(["Workload", "CPU per operation, µs", "p99 latency, ms", "Peak memory, MB"],
                         [results.paired(crowd, (1, 2, 3)) for crowd in CROWDS]),
        "tls": table(["Server CPU, µs", "mbed TLS build", "OpenSSL build", "etcd"],
                     [results.across(cost, 3) for cost in TLS_COSTS]),
        "sustained": table(["", "One member", "Three members, mutual TLS"],
                           [[name, *(" / ".join(results.across((name, SUSTAINED[run], name))[1:]) for run in ("one", "three"))]
                            for name, *_ in results.rows(SUSTAINED["one"])[2:]]),
        "kubernetes": results.tables(KUBERNETES),
        "previous": results.tables(PREVIOUS),
        "responses": results.tables(RESPONSES),
    }


def chart(results: Results) -> Iterator[str]:
    ratios = {load[0]: float(text) for load in MEMBER_LOADS if (text := results.figure(load, 2, 1)) != MISSING}
    left, top, step = 250, 44, 24
    bottom = top + step * len(ratios)
    unit = 440 / max([1.0, *ratios.values()])
    yield f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 {bottom + 30}" width="760" font-family="sans-serif">'
    yield '<rect width="100%" height="100%" rx="8" fill="#fff"/><g font-size="13" fill="#1b2430">'
    yield '<text x="16" y="26" font-weight="bold">Gatehouse throughput as a multiple of etcd (higher is better)</text>'
    for number, (label, ratio) in enumerate(ratios.items()):
        y = top + step * number
        yield (f'<text x="{left - 10}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>'
               f'<rect x="{left}" y="{y}" width="{ratio * unit:.0f}" height="17" fill="#5b9be0"/>'
               f'<text x="{left + ratio * unit + 6:.0f}" y="{y + 13}">{ratio:.1f}×</text>')
    yield f'<path d="M{left + unit:.0f} {top - 5}V{bottom}" stroke="#1b2430" stroke-dasharray="4 3"/>'
    yield f'<text x="{left + unit:.0f}" y="{bottom + 16}" text-anchor="middle">etcd = 1</text></g></svg>'


def render(root: pathlib.Path) -> dict[str, str]:
    """The content that each published file should have, by its path below `root`."""
    results = Results((root / RESULTS).read_text(encoding="utf-8"))
    blocks = tables(results)
    files = {page: re.sub(r"(?s)(<!-- generated: (\w+) -->\n).*?(?=<!-- end -->)",
                          lambda marker: f"{marker[1]}\n{blocks[marker[2]]}\n", (root / page).read_text(encoding="utf-8"))
             for page in PAGES}
    return {**files, CHART: "\n".join(chart(results)) + "\n"}


def write(root: pathlib.Path) -> None:
    for path, text in render(root).items():
        (root / path).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    write(ROOT)
