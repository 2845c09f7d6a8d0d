#!/usr/bin/env tests/python
"""Large responses: small requests on a connection shared with lists, the CPU cost of REST lists, and peak memory."""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator

from tests.bench import paired
from tests.bench import side_by_side as bench
from tests.lib import cluster

PROXIES = {"proxy": ["--mirror-by-use=false"], "mirror": ["--mirror=ns/"], "namespace": ["--mirror-by-use=false", "--namespace=ns/"]}
PROBES = ("put", "get", "event")
MAX_REST_RATIO = 2.5
MAX_HEAP_MB = 256
Server = cluster.Member | cluster.Proxy


def prefix_at(name: str) -> str:
    return "list/" if name == "namespace" else "ns/list/"


@contextlib.contextmanager
def servers(options: argparse.Namespace, keys: int, proxies: list[str]) -> Iterator[dict[str, Server]]:
    """Our member, proxies in front of it, and last the other member. Both members hold `keys` keys of 1 KiB."""
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        started: dict[str, Server] = {}
        for name, kind in bench.contestants(options).items():
            member = stack.enter_context(cluster.EtcdCluster(1, directory / name, ["--log-level=error"], kind=kind)).members[0]
            bench.load(options, member, "get", f"--keys={keys}", "--value-size=1024", f"--prefix={prefix_at(name)}", "--requests=1",
                       "--warm-up=0s")
            started[name] = member
            for proxy in proxies if name == bench.OURS else []:
                program = bench.shipped(options, "gatehouse-proxy")
                started[proxy] = stack.enter_context(cluster.Proxy([member.endpoint], program, flags=PROXIES[proxy]))
        if isinstance(mirror := started.get("mirror"), cluster.Proxy):
            cluster.wait_for(lambda: re.search(rb"cache_serving\S* 1", cluster.http_get(mirror.port, "/proxy/metrics")[1]), "the mirror")
        yield started


def run_lists(name: str, server: Server, protocol: str, clients: int, requests: int, min_bytes: int) -> float:
    """Lists all keys with h2load, which discards the responses. Returns the server's peak heap in MB."""
    key = prefix_at(name).encode()
    end = key[:-1] + b"0"
    if protocol == "REST":
        body = json.dumps({"key": base64.b64encode(key).decode(), "range_end": base64.b64encode(end).decode()}).encode()
        target = ["--h1", f"http://{server.endpoint}/v3/kv/range"]
    else:
        message = bytes([0x0A, len(key)]) + key + bytes([0x12, len(end)]) + end
        body = len(message).to_bytes(5, "big") + message
        target = ["-Hcontent-type: application/grpc", "-Hte: trailers", f"http://{server.endpoint}/etcdserverpb.KV/Range"]
    peak = cluster.memory(server, "RssAnon")
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(body)
        with subprocess.Popen(["h2load", f"-c{clients}", f"-n{requests}", "-T300", f"-d{file.name}", *target], stdout=subprocess.PIPE,
                              text=True) as load:
            while load.poll() is None:
                peak = max(peak, cluster.memory(server, "RssAnon"))
                time.sleep(0.02)
            report = load.communicate()[0]
    received = re.search(r"\((\d+)\) data", report)
    if f" {requests} succeeded" not in report or not received or int(received[1]) < requests * min_bytes:
        raise RuntimeError(f"not every {protocol} list from {name} was complete:\n{report}")
    return peak / 1e6


def shared_connection(options: argparse.Namespace) -> list[str]:
    program = bench.ROOT / "build/clients-go/sharedconn"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program, "./sharedconn"], cwd=bench.ROOT / "tests/clients/go", check=True,
                   env={**os.environ, "GOTOOLCHAIN": "local", "CGO_ENABLED": "0"})
    columns = [*(f"{probe} {quantile}" for quantile in ("p50", "p90") for probe in PROBES), "lists/s"]
    with servers(options, 5_000, ["proxy", "mirror"]) as started:
        sides = paired.by_turns(list(started), options.rounds, lambda name: json.loads(subprocess.check_output(
            [program, f"-endpoint={started[name].endpoint}", f"-prefix={prefix_at(name)}", f"-duration={options.seconds}s"])))
    rows = {name: [statistics.median(each[column] for each in side) for column in columns] for name, side in zip(started, sides)}
    *ours, other = rows
    return [f"| ms, on a Go client's connection with ten 5 MB lists | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns),
            *(bench.row([name], figures) for name, figures in rows.items()), "",
            *(bench.verdict(f"{name}, worst p50 relative to {other}", max(rows[name][i] / rows[other][i] for i in range(len(PROBES))), 1,
                            False) for name in ours)]


def rest_cost(options: argparse.Namespace) -> list[str]:
    with servers(options, 1_000, []) as started:
        def cpu_us(side: tuple[str, str]) -> float:
            name, protocol = side
            requests = round(options.seconds * (50 if bench.is_etcd(name) else 500))
            pids = [started[name].process.pid]
            before = bench.cpu_seconds(pids)
            run_lists(name, started[name], protocol, 4, requests, 1_000 * 1024)
            return (bench.cpu_seconds(pids) - before) / requests * 1e6
        sides = [(name, protocol) for name in started for protocol in ("gRPC", "REST")]
        costs = dict(zip(sides, map(statistics.median, paired.by_turns(sides, options.rounds, cpu_us))))
    return ["| µs of CPU per list of 1,000 keys | gRPC | REST |", "|---|---:|---:|",
            *(bench.row([name], [costs[name, "gRPC"], costs[name, "REST"]]) for name in started), "",
            bench.verdict("REST relative to gRPC", costs[bench.OURS, "REST"] / costs[bench.OURS, "gRPC"], MAX_REST_RATIO, False)]


def peak_memory(options: argparse.Namespace) -> list[str]:
    loads = [(protocol, clients) for clients in (16, 160) for protocol in ("gRPC", "REST")]
    keys = options.megabytes * 1_000
    rows = {}
    with servers(options, keys, list(PROXIES)) as started:
        *ours, other = started
        for name, server in started.items():
            bench.show_progress(f"memory of {name}")
            if isinstance(server, cluster.Member):
                server.stop()  # so that memory freed after writing the keys does not count as idle
                server.start()
            idle = cluster.memory(server, "RssAnon") / 1e6
            # A server that builds responses whole would exhaust the machine under the other loads.
            rows[name] = [run_lists(name, server, protocol, clients, clients, keys * 1024) - idle
                          for protocol, clients in (loads[:1] if name == other else loads)]
    return [f"| MB of heap above idle, lists of {options.megabytes} MB | {' | '.join(f'{n} clients, {p}' for p, n in loads)} |",
            "|---|" + "---:|" * len(loads),
            *(bench.row([name], figures) + " not measured |" * (len(loads) - len(figures)) for name, figures in rows.items()), "",
            bench.verdict("largest growth in MB", max(max(rows[name]) for name in ours), MAX_HEAP_MB, False)]


PARTS = {"shared": shared_connection, "rest": rest_cost, "memory": peak_memory}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure only this; may be repeated")
    parser.add_argument("--megabytes", type=int, default=100, help="size of the lists for peak memory (default: 100)")
    options = parser.parse_args()
    bench.need("h2load")
    lines = []
    for part in options.only or PARTS:
        bench.show_progress(part)
        lines += [*PARTS[part](options), ""]
    facts = [f"one member, values of 1 KiB; medians of {options.rounds} alternating rounds, except for memory (RssAnon, one run)"]
    bench.finish("Large responses", facts, lines[:-1], options.record)


if __name__ == "__main__":
    main()
