#!/usr/bin/env tests/python
"""Measures clusters whose members are at different sites, Gatehouse beside etcd 3.7, for docs/operate.md. Needs idle CPUs.

Clients run on the host of the server that they call. Nothing is synced to disk, so the figures show the network alone.
"""

import argparse
import pathlib
import sys
import tempfile
import time

from tests.network.deployment import Deployment, Product, add_program_options, enter_lab, eventually
from tests.network.hosts import Lan

MAX_ROUND_TRIPS_PER_WRITE = 1.2
NOISE = 1.1


def measure(product: Product, round_trip_ms: float, size: int) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="gatehouse-sites-") as directory, \
            Lan(size, pathlib.Path(directory)) as lan, Deployment(product, lan, size) as site:
        for host in lan.hosts:
            host.slow_down(round_trip_ms / 4)
        assert site.start(), "the cluster did not form"
        leader, follower = site.leader(), site.followers()[0]
        found = {f"{case} at the leader": ms for case, ms in leader.latency(leader.host, "put", "get", "large put").items()}
        found |= {f"{case} at a follower": ms for case, ms in follower.latency(follower.host, "put", "get", "serializable get").items()}
        if product.name == "Gatehouse" and size == 3:
            proxy = site.start_proxy("--mirror=*", f"--preferred-endpoints={follower.host.name}:2379", host=follower.host, port=23790)
            found |= {f"{case} at a mirror": ms for case, ms in proxy.latency(follower.host, "put", "get", "serializable get").items()}
            proxy.kill()
        began = time.monotonic()
        leader.host.unplug()
        leader.kill()
        assert eventually(lambda: any(member.alive() and member.leads() for member in site.members)), "no new leader"
        return found | {"new leader": (time.monotonic() - began) * 1000}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_program_options(parser, "build/release/bin/static")
    parser.add_argument("--round-trips", type=float, nargs="+", default=[2, 30, 150], metavar="MS")
    parser.add_argument("--sizes", type=int, nargs="+", default=[3, 5, 7], metavar="MEMBERS")
    options = parser.parse_args()
    products = enter_lab(options)
    missed = []
    for size in options.sizes:
        for round_trip_ms in options.round_trips:
            ours, etcd = (measure(product, round_trip_ms, size) for product in products)
            print(f"{size} members, {round_trip_ms:g} ms apart: milliseconds for Gatehouse and etcd")
            for case, ms in ours.items():
                print(f"  {case:34}{ms:8.1f}" + (f"{etcd[case]:8.1f}" if case in etcd else ""), flush=True)
            if round_trip_ms == 30 and ours["put at the leader"] > MAX_ROUND_TRIPS_PER_WRITE * round_trip_ms:
                missed.append(f"{size} members: a write takes more than {MAX_ROUND_TRIPS_PER_WRITE} round trips")
            if round_trip_ms == 30 and ours["large put at the leader"] > NOISE * etcd["large put at the leader"]:
                missed.append(f"{size} members: a put of 1 MB takes longer than etcd's")
    print("\n".join(missed) or "No target was missed.")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
