#!/usr/bin/env python3
"""Copies selected figures from results.md into docs/reference/performance.md, the README and their charts.

A page marks each table with <!-- generated: NAME --> and <!-- end -->; the text outside the markers is left alone.
"""

import html
import pathlib
import re
import statistics
from collections.abc import Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = "tests/bench/results.md"
PAGES = ("README.md", "docs/reference/performance.md")
CHARTS = ("docs/images/throughput.svg", "docs/images/bystander.svg")
MISSING = "not measured"

ONE, THREE, MIRRORS = "One member beside stock etcd", "Three members beside stock etcd", "Mirrors beside stock etcd"
PROXY, LARGEST, TLS = "The proxy with default flags", "Largest database", "TLS"
RESPONSES, DELETE, KUBERNETES = "Large responses", "Large delete", "Kubernetes"
WRITES, ETCD_TOOL = "Puts on three members", "etcd's benchmark tool"
FIXED_PUTS, SEQUENTIAL_PUTS, SATURATED_PUTS = "200 puts per second", "One sequential writer", "Saturated, 16 × 16"
SUSTAINED = {"one": "Sustained updates", "three": "Sustained updates, three members", "long": "Sustained updates, long run"}
CACHING, DNS = "Caching without configuration", "DNS under dnsperf"
DEFAULT_READS = "Concurrent default reads"
DISTANCE, NEIGHBOR = "Distant members", "A heavy neighbor"
# What the neighbor sends, by the name of its case in neighbors.py.
FLOODS = {"puts": "Small writes", "lists": "Large lists", "sorted-lists": "Sorted lists", "logins": "Logins"}
# The sections whose tables are published unchanged, by the name in the marker.
COPIED = {"kubernetes": KUBERNETES, "fleet": "Fleet", "large_fleet": "Large fleet", "lost_host": "Lost host", "dns": DNS,
          "backup": "Recovery point", "default_reads": DEFAULT_READS}
TOOL_PUTS = "Put to the leader, 1,000 clients"
SET_UPS, CACHING_PROXIES = ("plain", "production"), ("gatehouse", "forwarding", "etcd")

# A label, then the section of results.md and the leading cells of the rows to take from it.
Selection = tuple[str, ...]
MEMBER_LOADS = [
    ("Put, 1 × 1", ONE, "put", "1 x 1"),
    ("Put, 16 × 16", ONE, "put", "16 x 16"),
    ("Get, 1 × 1", ONE, "get, linearizable", "1 x 1"),
    ("Get, 16 × 16", ONE, "get, linearizable", "16 x 16"),
    ("Range of 1,000 keys, 16 × 1", ONE, "range of 1,000 keys", "16 x 1"),
    ("REST put, 64 × 1", ONE, "put, REST", "64 x 1"),
    ("REST get, 64 × 1", ONE, "get, REST", "64 x 1"),
    ("Events to 10,000 watchers", ONE, "events to 10,000 watchers", "16 x 1"),
    ("3 members: put, 64 × 1", THREE, "put", "64 x 1"),
    ("3 members: follower get, 16 × 16", THREE, "get of a follower, linearizable", "16 x 16"),
]
MIRROR_LOADS = [
    ("Mirrored get, 64 × 1", MIRRORS, "get, linearizable", "64 x 1"),
    ("Mirrored get, 16 × 16", MIRRORS, "get, linearizable", "16 x 16"),
    ("Mirrored serializable range of 1,000 keys, 16 × 1", MIRRORS, "range of 1,000 keys, serializable", "16 x 1"),
    ("Mirrored events to 10,000 watchers", MIRRORS, "events to 10,000 watchers of one range", "16 x 1"),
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

    def server(self, section: str, name: str) -> str:
        """A server's name, followed by its version if the section has one."""
        found = re.search(rf"{name} \d[\d.]+", self.sections.get(section, ""))
        return found[0] if found else name

    def figure(self, selection: Selection, row: int, column: int) -> str:
        try:
            text = self.rows(*selection[1:])[row][column]
            value = float(text.replace(",", ""))
        except IndexError:
            return MISSING
        except ValueError:  # it has a range
            return text
        return f"{value:,.0f}" if value >= 100 else text

    def across(self, selection: Selection, columns: int = 2, row: int = 0) -> list[str]:
        """For tables with one column per server."""
        return [selection[0], *(self.figure(selection, row, column) for column in range(columns))]

    def down(self, selection: Selection, column: int) -> list[str]:
        """For tables with one row per server: ours, then theirs."""
        return [selection[0], *(self.figure(selection, row, column) for row in (0, 1))]

    def rates(self, selection: Selection) -> list[str]:
        """Like down(), for rates whose range is in the next column."""
        sides = zip(self.down(selection, 1)[1:], self.down(selection, 2)[1:])
        return [selection[0], *(rate if rate == MISSING else f"{rate} ({span.replace('..', '–')})" for rate, span in sides)]

    def paired(self, selection: Selection, columns: Sequence[int]) -> list[str]:
        """For tables with one row per server: "ours / theirs" for each column."""
        return [selection[0], *(" / ".join(self.down(selection, column)[1:]) for column in columns)]


def table(head: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---", *["---:"] * (len(head) - 1)], *rows])


def median(figure: str) -> str:
    return figure.partition(" (")[0]


def summary(results: Results) -> str:
    return table(["Members: median (range)", "gatehouse-member", results.server(WRITES, "etcd")], [
        results.down((f"Three members at {FIXED_PUTS}: p99 latency, ms", WRITES, FIXED_PUTS), 2),
        results.down(("Three members with 1,000 clients of etcd's `benchmark` tool: puts per second", ETCD_TOOL, TOOL_PUTS), 1),
        *(results.across(each) for each in (FAILOVER, MEMORY[0]))])


def caching_figures(results: Results, set_up: str, load: str, proxy: str) -> list[str]:
    """The share from memory or the number of watchers, then the members' calls and CPU time per second."""
    rows = results.rows(CACHING, set_up, load, proxy)
    if not rows:
        return [MISSING] * 3
    saved, calls, _, _, cpu = rows[0]
    all_calls = sum(float(rate) for rate in re.findall(r"\d+\.\d+", calls))
    return [saved, f"{all_calls:.1f}", cpu]


def proxy_summary(results: Results) -> str:
    proxies = ["gatehouse-proxy", results.server(PROXY, "etcd grpc-proxy"), results.server(PROXY, "HAProxy")]

    def rate(label: str, load: str) -> list[str]:
        return [label, *(median(results.figure((label, PROXY, results.server(PROXY, "etcd"), load, proxy), 0, 0)) for proxy in proxies)]

    def cached(label: str, load: str, column: int) -> list[str]:
        return [label, *(caching_figures(results, "plain", load, proxy)[column] for proxy in ("gatehouse", "etcd")), ""]

    def shared(label: str, load: str) -> list[str]:
        return [label, results.figure((label, DEFAULT_READS, results.server(DEFAULT_READS, "etcd"), load), 0, 1), "", ""]

    delays = ([float(row[column]) for row in results.rows(DISTANCE)[2:] if row[column] != "fails"] for column in (4, 5))
    return table(["Proxy", *proxies], [
        rate("Reads per second in front of etcd, one at a time", "Get, 1 × 1"),
        rate("Reads per second in front of etcd, 256 at once", "Get, 16 × 16"),
        shared("etcd's CPU per read, relative to forwarding: 256 at once, of 20 keys", "Gets of 20 keys in a directory of 300,000"),
        shared("The same, of 300,000 keys", "Gets of all 300,000 keys"),
        ["Latency relative to connecting directly, 20 ms from the members",
         *(f"{statistics.median(ratios):.2f}" if ratios else MISSING for ratios in delays), ""],
        cached("Watches on the members for 1,000 watchers of ten prefixes", "watches", 0),
        cached("Requests per second to the members for 40 cached reads per second", "reads", 1)])


def caching(results: Results) -> str:
    def row(set_up: str, load: str) -> list[str]:
        columns = zip(*(caching_figures(results, set_up, load, proxy) for proxy in CACHING_PROXIES))
        saved, calls, cpu = (" / ".join(filter(None, column)) for column in columns)
        return [f"{set_up}, {load}", saved, calls, cpu]

    return table(["Load", "% from memory, or watchers on members", "Calls/s", "CPU, ms/s"],
                 [row(set_up, load) for set_up in SET_UPS for load in ("idle", "reads", "watches")])


def default_flags(results: Results) -> str:
    """One row per member and workload, and one column per proxy: its rate, and its CPU time per operation."""
    rows = results.rows(PROXY)[2:]
    proxies = list(dict.fromkeys(row[2] for row in rows))

    def cell(*key: str) -> str:
        return "".join(f"{median(rate)} / {median(cpu)}" for rate, _, cpu, _ in results.rows(PROXY, *key))

    return table(["Member", "Workload", *proxies],
                 [[*load, *(cell(*load, proxy) for proxy in proxies)] for load in dict.fromkeys(tuple(row[:2]) for row in rows)])


def distance(results: Results) -> str:
    """One row per workload. Of its runs with many items, each proxy's worst counts."""
    def cell(rows: list[list[str]]) -> str:
        return " / ".join(max((row[column] for row in rows), key=lambda text: float(text.replace("fails", "inf")))
                          for column in (3, 4)) if rows else ""

    workloads = {row[0]: results.rows(DISTANCE, row[0]) for row in results.rows(DISTANCE)[2:]}
    return table(["Workload", "One item", "Many items"],
                 [[name, cell([row for row in rows if row[0] == "1"]), cell([row for row in rows if row[0] != "1"])]
                  for name, rows in workloads.items()])


def writes(results: Results) -> str:
    """Both servers of a workload in one row. Only the rates keep their ranges."""
    rows = []
    for load in (*((each, WRITES, each) for each in (FIXED_PUTS, SEQUENTIAL_PUTS, SATURATED_PUTS)),
                 ("etcd's `benchmark` tool, 1,000 clients", ETCD_TOOL, TOOL_PUTS)):
        rates, *others = (results.down(load, column) for column in (1, 2, 3))
        rows.append(rates + [" / ".join(map(median, other[1:])) for other in others])
    return table(["Workload", "Gatehouse, per second", "etcd, per second", "p99 latency, ms", "CPU per operation, µs"], rows)


def neighbor(results: Results) -> str:
    def both(row: str) -> str:
        return " / ".join(results.figure((row, NEIGHBOR, row), 0, column) for column in (1, 2))

    return table(["The neighbor sends", "A bystander's p99 latency, s", "Bystanders that lose their lease, of 12"],
                 [[label, both(f"p99-{case}"), both(f"leases-{case}")] for case, label in FLOODS.items()])


def sources(results: Results) -> str:
    """The commit, date and machine of the runs. There is one line unless parts were recorded separately."""
    runs = re.findall(r"(?m)^- `tests/bench/.*`, ([\d-]+), programs built from (.*), scripts.*\n- (.*), Linux", "".join(results.sections.values()))
    return "".join(f"- Commit {commit}, on {date}, on {machine}\n" for date, commit, machine in dict.fromkeys(runs))


def load_table(results: Results, loads: Sequence[Selection]) -> str:
    return table(["Workload", "Gatehouse, per second", "etcd, per second", "p99 latency, µs", "CPU per operation, µs"],
                 [results.rates(load) + results.paired(load, (4, 5))[1:] for load in loads])


def tables(results: Results) -> dict[str, str]:
    return {
        "summary": summary(results),
        "proxy_summary": proxy_summary(results),
        "proxy": default_flags(results),
        "distance": distance(results),
        "neighbor": neighbor(results),
        "writes": writes(results),
        "caching": caching(results),
        "sources": sources(results),
        "members": load_table(results, MEMBER_LOADS),
        "mirrors": load_table(results, MIRROR_LOADS),
        "recovery": table(["", "Gatehouse", "etcd"], [results.across(each) for each in RECOVERY]),
        "tls": table(["Server CPU, µs", "mbed TLS build", "OpenSSL build", "etcd"],
                     [results.across(cost, 3) for cost in TLS_COSTS]),
        **{name: results.tables(section) for name, section in COPIED.items()},
    }


def throughput_chart(results: Results) -> Iterator[str]:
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


def bystander_chart(results: Results) -> Iterator[str]:
    floods = {label: [float(cell) for cell in row[1:]] for case, label in FLOODS.items() for row in results.rows(NEIGHBOR, f"p99-{case}")}
    routes = (("directly", "#c9604f"), ("through the proxy", "#5b9be0"))
    left, top, step = 130, 44, 46
    unit = 440 / max([1.0, *(seconds for both in floods.values() for seconds in both)])
    yield f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 {top + step * len(floods) + 4}" width="760" font-family="sans-serif">'
    yield '<rect width="100%" height="100%" rx="8" fill="#fff"/><g font-size="13" fill="#1b2430">'
    yield '<text x="16" y="26" font-weight="bold">While one application floods etcd, how long does another wait? (99th percentile)</text>'
    for number, (label, both) in enumerate(floods.items()):
        yield f'<text x="{left - 10}" y="{top + step * number + 22}" text-anchor="end">{label}</text>'
        for index, (seconds, (route, color)) in enumerate(zip(both, routes, strict=True)):
            y, width = top + step * number + 18 * index, max(seconds * unit, 1)
            yield (f'<rect x="{left}" y="{y}" width="{width:.0f}" height="16" fill="{color}"/>'
                   f'<text x="{left + width + 6:.0f}" y="{y + 13}">{1000 * seconds:,.0f} ms {route}</text>')
    yield "</g></svg>"


def render(root: pathlib.Path) -> dict[str, str]:
    """The content that each published file should have, by its path below `root`."""
    results = Results((root / RESULTS).read_text(encoding="utf-8"))
    blocks = tables(results)
    files = {page: re.sub(r"(?s)(<!-- generated: (\w+) -->\n).*?(?=<!-- end -->)",
                          lambda marker: f"{marker[1]}\n{blocks[marker[2]]}\n", (root / page).read_text(encoding="utf-8"))
             for page in PAGES}
    charts = zip(CHARTS, (throughput_chart, bystander_chart), strict=True)
    return files | {path: "\n".join(chart(results)) + "\n" for path, chart in charts}


def write(root: pathlib.Path) -> None:
    for path, text in render(root).items():
        (root / path).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    write(ROOT)
