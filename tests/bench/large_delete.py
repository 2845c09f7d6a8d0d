#!/usr/bin/env tests/python
"""Peak memory that deleting many keys under eight prev_kv watchers adds to a member, to proxies and to etcd."""

import argparse
import concurrent.futures
import contextlib
import pathlib
import re
import sys
import tempfile
import time
from collections.abc import Iterator

import grpc

from tests.bench import publish
from tests.bench import side_by_side as bench
from tests.lib import cluster
from tests.lib.etcd_grpc import COMPACT, DELETE, TXN, WATCH, Client, fields, message

WATCHERS = 8
PREFIX = b"/registry/jobs/"
KEY_RANGE = message(f1=PREFIX, f2=PREFIX[:-1] + b"0")
KEY_BYTES = VALUE_BYTES = 32
PUTS_PER_TXN = 1000
TIMEOUT_S = 600
PROXIES = {"forwarding": "--mirror-by-use=false", "mirror": f"--mirror={PREFIX.decode()}"}
ROWS = {"member": "member", "forwarding": "proxy, forwarding", "mirror": "proxy with a mirror"}
MAX_ADDED_MB = {"member": 100, "forwarding": 64, "mirror": 64}


def fill(client: Client, keys: int) -> None:
    digits = KEY_BYTES - len(PREFIX)
    before, after = message(f2=message(f2=message(f1=PREFIX + b"#" * digits, f2=b"v" * VALUE_BYTES))).split(b"#" * digits)

    def put_from(first: int) -> None:
        puts = (b"%b%0*d%b" % (before, digits, i, after) for i in range(first, min(first + PUTS_PER_TXN, keys)))
        client.call(TXN, b"".join(puts), timeout_s=TIMEOUT_S)

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(put_from, range(0, keys, PUTS_PER_TXN)))


def receive(responses: Iterator[bytes], keys: int) -> None:
    missing = 2 * keys  # each event has its key twice
    while missing > 0:
        response = next(responses)
        if not (found := response.count(PREFIX)):
            raise RuntimeError(f"a watcher received no events, but {fields(response)}")
        missing -= found


def delete(client: Client) -> None:
    # The compaction removes nothing, but waits for the commit.
    for method, request in ((DELETE, KEY_RANGE), (COMPACT, message(f1=1, f2=True))):
        try:
            client.call(method, request, timeout_s=TIMEOUT_S)
        except grpc.RpcError as error:
            # etcd exceeds its own timeout, but finishes. The watchers check that.
            if "etcdserver: request timed out" not in str(error):
                raise
            print(f"{method} timed out in the server", file=sys.stderr)


def measure(options: argparse.Namespace, program: str, proxy_flag: str | None) -> list[float]:
    """MB before the deletion, MB added, and seconds until the last event, at the server that has the watchers."""
    with concurrent.futures.ThreadPoolExecutor(WATCHERS + 1) as pool, contextlib.ExitStack() as stack:
        def connect(endpoint: str) -> Client:
            return stack.enter_context(contextlib.closing(Client(endpoint)))

        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=bench.ROOT / "build")))
        flags = ["--log-level=error", f"--max-txn-ops={PUTS_PER_TXN}"]
        member = stack.enter_context(cluster.EtcdCluster(1, directory, flags, kind=program)).members[0]
        fill(writer := connect(member.endpoint), options.keys)
        server: cluster.Member | cluster.Proxy = member
        if proxy_flag:
            server = proxy = stack.enter_context(cluster.Proxy([member.endpoint], bench.shipped(options, "gatehouse-proxy"),
                                                               flags=[proxy_flag]))
            if proxy_flag == PROXIES["mirror"]:
                cluster.wait_for(lambda: re.search(rb"cache_serving\S* 1", cluster.http_get(proxy.port, "/proxy/metrics")[1]), "the mirror")
        create = message(f1=KEY_RANGE + message(f6=True, f8=options.fragment))
        streams = [connect(server.endpoint).channel.stream_stream(WATCH)(iter([create]), timeout=TIMEOUT_S) for _ in range(WATCHERS)]
        for stream in streams:
            next(stream)
        time.sleep(options.seconds)
        idle = peak = cluster.memory(server, "RssAnon")
        began = time.monotonic()
        work = [pool.submit(receive, stream, options.keys) for stream in streams]
        work.append(pool.submit(delete, writer))
        while concurrent.futures.wait(work, 0.01).not_done:
            peak = max(peak, cluster.memory(server, "RssAnon"))
        for done in work:
            done.result()
        return [idle / 1e6, (peak - idle) / 1e6, time.monotonic() - began]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Each server is measured once. Before the deletion it rests for --seconds, "
                                     "so that its allocator returns the memory that filling it has freed.")
    bench.add_options(parser)
    bench.add_peer_option(parser)
    parser.add_argument("--keys", type=int, default=1_000_000, help="number of keys to delete (default: %(default)d)")
    parser.add_argument("--fragment", action="store_true", help="let the watchers ask for fragments")
    parser.add_argument("--only", choices=[*ROWS, "etcd"], action="append", help="measure only this; may be repeated")
    options = parser.parse_args()
    lines, verdicts = ["| server | MB before | MB added at the peak | seconds until the last event |", "|---|---:|---:|---:|"], []
    for part in options.only or [*ROWS, "etcd"]:
        name, program = (ROWS[part], bench.shipped(options)) if part in ROWS else bench.peer(options.vs)
        bench.show_progress(name)
        figures = measure(options, program, PROXIES.get(part))
        lines.append(bench.row([name], figures))
        if part in MAX_ADDED_MB:
            verdicts.append(bench.verdict(f"{name}, MB added", figures[1], MAX_ADDED_MB[part], False))
    bench.show_progress(None)
    facts = [f"one request deletes {options.keys:,} keys of {KEY_BYTES} bytes with values of {VALUE_BYTES} bytes",
             f"{WATCHERS} `prev_kv` watchers, each on its own connection; RssAnon, one run"]
    bench.finish(publish.DELETE, facts, [*lines, "", *verdicts], options.record)


if __name__ == "__main__":
    main()
