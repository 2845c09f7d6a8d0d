#!/usr/bin/env tests/python
"""What the services of many hosts cost three members. Each host is a real proxy on loopback, with checks of the kind "none"."""

import argparse
import contextlib
import pathlib
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

from tests.bench import side_by_side
from tests.lib import cluster

TTL_S = 15  # the default of --services-ttl


def highest(members: cluster.EtcdCluster, metric: str) -> float:
    pages = "".join(cluster.http_get(member.health_port, "/metrics")[1].decode() for member in members.members)
    return max(float(value) for value in re.findall(rf"^{metric} (\S+)$", pages, re.MULTILINE))


def cost(members: cluster.EtcdCluster, events: Callable[[], None]) -> list[float]:
    """Seconds, entries of the log, keep-alives, and the members' processor time in ms."""
    def counters() -> list[float]:
        return [time.monotonic(), highest(members, "etcd_server_proposals_committed_total"),
                highest(members, "etcd_debugging_lease_renewed_total"),
                1000 * side_by_side.cpu_seconds([member.process.pid for member in members.members])]

    before = counters()
    events()
    return [now - then for now, then in zip(counters(), before, strict=True)]


def row(title: str, seconds: float, entries: float, keep_alives: float, cpu_ms: float) -> str:
    return (f"| {title} | {seconds:.0f} | {entries:,.0f} | {entries / seconds:.1f} | {keep_alives / seconds:.0f} "
            f"| {cpu_ms / seconds:.0f} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.add_argument("--hosts", type=int, default=500)
    parser.add_argument("--services", type=int, default=10, help="of each host")
    parser.add_argument("--retention", default="72h", help="of lost instances; compare with 0s for the cost of tracking them")
    options = parser.parse_args()
    total = options.hosts * options.services
    with (tempfile.TemporaryDirectory() as work, cluster.EtcdCluster(3, kind=str(options.bin / "gatehouse-member")) as members,
          contextlib.ExitStack() as ending):
        proxies = []
        for host in range(options.hosts):
            file = pathlib.Path(work, f"h{host}.yaml")
            file.write_text("services:\n" + "".join(f"- {{name: s{i}, instance: h{host}, port: 80, check: none}}\n"
                                                    for i in range(options.services)))
            proxies.append(cluster.Proxy(members.endpoints, options.bin / "gatehouse-proxy", file.with_suffix(""),
                                         [f"--config-file={file}", "--threads=1", f"--services-retention={options.retention}"]))
            ending.callback(proxies[-1].kill)

        def start_all() -> None:
            for proxy in proxies:
                proxy.stop()
                proxy.start()
            cluster.wait_for(lambda: all(proxy.log().count("registered a service") == options.services for proxy in proxies),
                             "all services")

        rows = [row("all proxies start", *cost(members, start_all))]
        quiet = [cost(members, lambda: time.sleep(max(TTL_S, options.seconds))) for _ in range(options.rounds)]
        rows.append(row(f"nothing changes, median of {options.rounds}", *map(statistics.median, zip(*quiet, strict=True))))
        rows.append(row("all proxies restart in turn", *cost(members, start_all)))
        time.sleep(TTL_S)
        if cluster.http_get(proxies[0].port, "/cluster/services")[1].count(b'"healthy"') != total:
            sys.exit("services were lost")
    side_by_side.finish("Services of many hosts", [f"{total:,} services on {options.hosts} proxies, three members"],
                        ["| | s | writes | writes a second | keep-alives a second | CPU of all members, ms a second |",
                         "|---|---:|---:|---:|---:|---:|", *rows], options.record)


if __name__ == "__main__":
    main()
