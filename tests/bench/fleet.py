#!/usr/bin/env tests/python
"""What a fleet of application hosts costs three members, and how it fares in deployments and failures, compared with Consul.

Every host resolves its own service every five seconds. Fails if a live instance of Gatehouse leaves DNS.
"""

import argparse
import contextlib
import math
import socket
import statistics
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterator

from tests.bench import fleets, side_by_side
from tests.bench.fleets import INSTANCES, Fleet
from tests.lib import cluster, dns_message, network

QUERY_INTERVAL_S = 5
TIMEOUT_S = 300
# By then, a lease of the default TTL that nobody has renewed since an election has expired.
AFTERMATH_S = 22
DROPPED = "Live instances that left DNS"
WRONG = "Incomplete or failed DNS answers"
Figures = dict[str, str]


class Resolver:
    """Queries many hosts at once. A query's ID is its host's number."""

    def __init__(self) -> None:
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.socket.setblocking(False)

    def close(self) -> None:
        self.socket.close()

    def send(self, host: int, name: str) -> None:
        query = dns_message.with_edns(dns_message.question(name, identity=host), 4096)
        self.socket.sendto(query, (fleets.address(host), fleets.DNS_PORT))

    def responses(self) -> Iterator[tuple[int, int]]:
        """The host and the number of addresses of each response that has arrived."""
        with contextlib.suppress(BlockingIOError):
            while True:
                host, _, _, answers = struct.unpack_from("!4H", self.socket.recv(4096))
                yield host, answers


def await_answers(fleet: Fleet, name: Callable[[int], str], addresses: int, began: float) -> list[float]:
    """Polls each host until it returns so many addresses. Returns the sorted times since `began`."""
    seen: dict[int, float] = {}
    with contextlib.closing(Resolver()) as resolver:
        while pending := [host for host in range(len(fleet.hosts)) if host not in seen]:
            elapsed = time.monotonic() - began
            if elapsed > TIMEOUT_S:
                sys.exit(f"{len(pending)} hosts do not return {addresses} addresses:\n{cluster.tail(fleet.hosts[pending[0]].log())}")
            if elapsed > 5:
                print(f"{elapsed:.0f} s: waiting for {len(pending)} hosts; CPU so far: servers {cpu_s(fleet.servers):.0f} s, "
                      f"hosts {cpu_s(fleet.hosts):.0f} s", file=sys.stderr, flush=True)
            for host in pending:
                resolver.send(host, name(host))
            # Polling competes with the hosts for the CPUs, so it slows down with time.
            until = time.monotonic() + 0.01 + len(pending) / 5000 + min(elapsed / 5, 2)
            while time.monotonic() < until and len(seen) < len(fleet.hosts):
                time.sleep(0.002)
                for host, answers in resolver.responses():
                    if answers == addresses:
                        seen.setdefault(host, time.monotonic() - began)
    return sorted(seen.values())


class Applications(threading.Thread):
    """The hosts' regular queries."""

    def __init__(self, fleet: Fleet) -> None:
        super().__init__(daemon=True)
        self.fleet, self.sent, self.good, self.closing = fleet, 0, 0, threading.Event()
        self.incomplete: set[int] = set()  # services
        self.start()

    def run(self) -> None:
        size, began = len(self.fleet.hosts), time.monotonic()
        with contextlib.closing(Resolver()) as resolver:
            while not self.closing.wait(max(0, began + self.sent * QUERY_INTERVAL_S / size - time.monotonic())):
                resolver.send(self.sent % size, self.fleet.name(self.sent % size))
                self.sent += 1
                self.count(resolver)
            time.sleep(1)
            self.count(resolver)

    def count(self, resolver: Resolver) -> None:
        # change() drains one instance of the first service.
        for host, answers in resolver.responses():
            if answers >= INSTANCES - (host < INSTANCES):
                self.good += 1
            else:
                self.incomplete.add(host // INSTANCES)

    def close(self) -> None:
        self.closing.set()
        self.join()


def cpu_s(daemons: list[cluster.Daemon]) -> float:
    return float(side_by_side.cpu_seconds([daemon.process.pid for daemon in daemons]))


def cores(seconds: float, *groups: list[cluster.Daemon]) -> list[float]:
    before = [cpu_s(group) for group in groups]
    time.sleep(seconds)
    return [(cpu_s(group) - used) / seconds for group, used in zip(groups, before, strict=True)]


def change(fleet: Fleet, host: int, drained: bool, began: float) -> float:
    """Returns the time since `began` at which 99% of the hosts show the change."""
    fleet.set_drained(host, drained)
    times = await_answers(fleet, lambda _: fleet.name(host), INSTANCES - drained, began)
    return times[math.ceil(0.99 * len(times)) - 1]


def start(fleet: Fleet) -> Figures:
    began, used = time.monotonic(), cpu_s(fleet.servers)
    for host in fleet.hosts:
        host.spawn()
    times = await_answers(fleet, fleet.name, INSTANCES, began)
    return {"All hosts start: until all resolve, s": f"{times[-1]:.1f}",
            "All hosts start: servers' CPU, s": f"{cpu_s(fleet.servers) - used:.1f}"}


def rest(fleet: Fleet, seconds: float) -> Figures:
    time.sleep(2 * QUERY_INTERVAL_S)
    size, before = len(fleet.hosts), fleet.requests()
    servers, hosts = cores(seconds, fleet.servers, fleet.hosts)
    rates = {method: (count - before.get(method, 0)) / seconds / size for method, count in fleet.requests().items()}
    print(", ".join(f"{method} {rate:.2f}" for method, rate in rates.items() if rate), file=sys.stderr)
    return {"At rest: requests per host and second": f"{sum(rates.values()):.2f}" if rates else "",
            "At rest: servers' CPU, ms/s": f"{1000 * servers:.0f}",
            "At rest: a host's own CPU, ms/s": f"{1000 * hosts / size:.2f}",
            "Heap of the largest server, MB": f"{max(cluster.memory(each, 'RssAnon') for each in fleet.servers) / 1e6:.0f}",
            "Heap of a host, MB": f"{statistics.median(cluster.memory(each, 'RssAnon') for each in fleet.hosts) / 1e6:.1f}"}


def deploy(fleet: Fleet) -> Figures:
    await_answers(fleet, lambda _: fleet.name(0), INSTANCES, time.monotonic())
    used = cpu_s(fleet.servers)
    times = [change(fleet, host, drained, time.monotonic()) for host in range(INSTANCES) for drained in (True, False)]
    return {"Deployment: a change reaches 99% of hosts, median, s": f"{statistics.median(times):.2f}",
            "Deployment: the slowest of 20 changes, s": f"{max(times):.2f}",
            "Deployment: servers' CPU per change, ms": f"{1000 * (cpu_s(fleet.servers) - used) / len(times):.0f}"}


def crash(fleet: Fleet, title: str, victims: list[cluster.Daemon]) -> Figures:
    """Kills the servers for three seconds. A host is drained when they are started again."""
    used = cpu_s(fleet.servers) - cpu_s(victims)
    for server in victims:
        server.kill()
    time.sleep(3)
    for server in victims:
        server.spawn()
    began = time.monotonic()
    took = change(fleet, 0, True, began)
    change(fleet, 0, False, began)
    time.sleep(max(0, began + AFTERMATH_S - time.monotonic()))
    return {f"{title}: the next change reaches 99%, s": f"{took:.1f}", f"{title}: servers' CPU, s": f"{cpu_s(fleet.servers) - used:.1f}"}


def measure(fleet: Fleet, seconds: float, events: bool) -> Iterator[Figures]:
    time.sleep(seconds / 3)  # excludes the servers' startup
    (idle_cores,) = cores(seconds / 3, fleet.servers)
    yield {"Without hosts: servers' CPU, ms/s": f"{1000 * idle_cores:.0f}"}
    yield start(fleet)
    before = fleet.registrations()
    with contextlib.closing(Applications(fleet)) as applications:
        yield rest(fleet, seconds)
        if events:
            yield deploy(fleet)
            yield crash(fleet, "Leader killed", [fleet.leader()])
            yield crash(fleet, "All servers killed", fleet.servers)
    after = fleet.registrations()
    dropped = [key for key in before if after.get(key) != before[key] and "/s0/" not in key]  # s0 was drained
    # A kept instance is registered anew without having left DNS, so its fleet counts the services with an incomplete answer.
    yield {DROPPED: str(len(applications.incomplete) if fleet.keeps else len(dropped)), WRONG: f"{applications.sent - applications.good} of {applications.sent:,}"}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.set_defaults(seconds=30)
    parser.add_argument("fleets", nargs="*", default=["bundle:30", "consul:30", "bundle:100", "kept:1000"],
                        metavar="KIND:HOSTS[:TTL]", help="bundle, defaults (the bundle without its tuning), open (the bundle without "
                        "authentication), kept (the bundle with keep-if-lost) or consul; a multiple of ten; --services-ttl (default: %(default)s)")
    parser.add_argument("--threads", type=int, help="of each proxy, instead of the bundle's or the default")
    parser.add_argument("--at-rest", action="store_true", help="skip the deployment and the failures")
    options = parser.parse_args()
    consul = fleets.ConsulFleet.install() if any(each.startswith("consul") for each in options.fleets) else ""
    network.enter()
    columns: dict[str, Figures] = {}
    for kind, size, ttl, *_ in (f"{each}:".split(":") for each in options.fleets):
        title = {"bundle": "Gatehouse", "defaults": "Gatehouse with default flags", "open": "Gatehouse without users",
                 "kept": "Gatehouse with keep-if-lost", "consul": "Consul"}[kind]
        column = columns[f"{title}, {int(size):,} hosts" + (f", TTL {ttl}" if ttl else "")] = {}
        with contextlib.ExitStack() as stack:
            fleet = (fleets.ConsulFleet(stack, int(size), consul) if kind == "consul" else
                     fleets.GatehouseFleet(stack, int(size), side_by_side.shipped_directory(options), kind))
            if ttl:
                for host in fleet.hosts:
                    host.argv.append(f"--services-ttl={ttl}")
            if options.threads and kind != "consul":
                for host in fleet.hosts:
                    host.argv.append(f"--threads={options.threads}")
            for figures in measure(fleet, options.seconds, events=not options.at_rest):
                print(kind, size, figures, file=sys.stderr, flush=True)
                column |= figures
    rows = [f"| {row} | {' | '.join(column[row] for column in columns.values())} |" for row in next(iter(columns.values()))]
    side_by_side.finish("Fleet", [f"one run, {options.seconds:g} s at rest"],
                        [f"| | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns), *rows], options.record)
    if any(column[DROPPED] != "0" for title, column in columns.items() if title.startswith("Gatehouse")):
        sys.exit("live instances have left DNS")


if __name__ == "__main__":
    main()
