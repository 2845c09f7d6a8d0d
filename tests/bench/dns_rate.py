#!/usr/bin/env tests/python
"""CPU per DNS query of an application host under dnsperf, compared with Consul's agent. The service has ten instances."""

import argparse
import contextlib
import re
import shutil
import statistics
import subprocess
import sys
import time

from tests.bench import fleet, fleets, side_by_side
from tests.lib import network


def run_dnsperf(site: fleets.Fleet, kind: str, seconds: float) -> tuple[float, float]:
    """Returns the queries per second, and the first host's CPU per query in microseconds."""
    queries = site.home / "queries"
    queries.write_text(f"{site.name(0)} {kind}\n" * 1000)
    used = fleet.cpu_s(site.hosts[:1])
    report = subprocess.run(["dnsperf", "-s", fleets.address(0), "-p", str(fleets.DNS_PORT), "-d", queries, "-e", "-l", str(seconds)],
                            check=True, capture_output=True, text=True).stdout
    answered = re.search(r"NOERROR (\d+) \(100", report)
    if not answered:
        sys.exit(f"some queries failed:\n{report}")
    return int(answered[1]) / seconds, 1e6 * (fleet.cpu_s(site.hosts[:1]) - used) / int(answered[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.set_defaults(seconds=2)
    options = parser.parse_args()
    if not shutil.which("dnsperf"):
        sys.exit("dnsperf is missing; install Debian's package")
    consul = fleets.ConsulFleet.install()
    network.enter()
    rates: dict[tuple[str, str], list[tuple[float, float]]] = {}
    builders = {"Gatehouse": lambda stack: fleets.GatehouseFleet(stack, fleets.INSTANCES, side_by_side.shipped_directory(options)),
                "Consul": lambda stack: fleets.ConsulFleet(stack, fleets.INSTANCES, consul)}
    for title, build in builders.items():
        with contextlib.ExitStack() as stack:
            site = build(stack)
            fleet.start(site)
            time.sleep(1)
            for kind in ("A", "SRV"):
                rates[kind, title] = [run_dnsperf(site, kind, options.seconds) for _ in range(options.rounds)]
    rows = ["| {} | {} | {:,.0f} | {:.1f} |".format(*key, *map(statistics.median, zip(*rates[key], strict=True)))
            for key in sorted(rates, key=lambda key: key[0])]
    side_by_side.finish("DNS under dnsperf", [f"median of {options.rounds} rounds, 100 queries in flight, with EDNS"],
                        ["| Query | Agent | Per second | CPU per query, µs |", "|---|---|---:|---:|", *rows], options.record)


if __name__ == "__main__":
    main()
