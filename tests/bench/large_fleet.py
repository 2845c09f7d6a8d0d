#!/usr/bin/env tests/python
"""What a large fleet costs each of its hosts. Real proxies from a group's bundle run beside the records of 5,000 hosts.

Each recorded host has four instances, one of them of a service that runs everywhere.
"""

import argparse
import contextlib
import json
import pathlib
import re
import threading
import time
import urllib.request

from tests.bench import fleet, fleets, proxy_setups, side_by_side
from tests.lib import cluster, dns_message, etcd_grpc, network

HOSTS, LOST = 5000, 300
RECONNECT_S = 20  # covers the random delay before a comparison


def instances(host: int) -> dict[str, str]:
    """The addresses, by path."""
    ip = f"10.{host // 250}.{host % 250}.1"
    names = ("node", *(f"app{(host + 100 * n) % 300}" for n in range(3)))
    return {f"local/cluster/{name}/host{host}": f"{ip}:{8000 + n}" for n, name in enumerate(names)}


def host_record(host: int) -> str:
    listed = {path: {"address": address, "tags": ["eu"], "checks": [{"name": "http"}]} for path, address in instances(host).items()}
    return json.dumps({"host_name": f"host{host}", "retention": 259200, "group": "big", "release": "0.4.0", "instances": listed})


def commit(client: etcd_grpc.Client, puts: dict[str, str], deletions: list[str]) -> None:
    operations = [etcd_grpc.message(f2=etcd_grpc.message(f1=key, f2=value)) for key, value in puts.items()]
    operations += [etcd_grpc.message(f3=etcd_grpc.message(f1=key)) for key in deletions]
    for first in range(0, len(operations), 100):
        client.call("/etcdserverpb.KV/Txn", b"".join(etcd_grpc.message(f2=each) for each in operations[first:first + 100]))


def record_hosts(client: etcd_grpc.Client) -> None:
    puts: dict[str, str] = {}
    for host in range(HOSTS):
        puts |= {f"/skydns-hosts/alive/big:host{host}@1": "1", f"/skydns-hosts/known/big:host{host}@1": host_record(host)}
        for path, address in instances(host).items():
            ip, port = address.split(":")
            puts[f"/skydns/{path}"] = json.dumps({"host": ip, "port": int(port), "priority": 10, "weight": 100, "ttl": 5, "Addr": address})
    commit(client, puts, [f"/skydns-hosts/lost/big:host{host}@1" for host in range(LOST)])


def lose_hosts(client: etcd_grpc.Client) -> None:
    deletions = [f"/skydns/{path}" for host in range(LOST) for path in instances(host)]
    deletions += [f"/skydns-hosts/{kind}/big:host{host}@1" for host in range(LOST) for kind in ("alive", "known")]
    commit(client, {f"/skydns-hosts/lost/big:host{host}@1": host_record(host) for host in range(LOST)}, deletions)


def bytes_read(hosts: list[cluster.Daemon]) -> float:
    """The mean. It includes the little that a proxy reads from files."""
    return sum(int(pathlib.Path(f"/proc/{host.process.pid}/io").read_text().split()[1]) for host in hosts) / len(hosts)


def quiet_bytes(hosts: list[cluster.Daemon], seconds: float) -> str:
    time.sleep(3)
    before = bytes_read(hosts)
    time.sleep(seconds)
    return f"{(bytes_read(hosts) - before) * 60 / seconds / 1000:,.0f}"


def get(port: int, path: str, token: str = "") -> bytes:
    request = urllib.request.Request(f"http://{fleets.address(0)}:{port}{path}", headers={"authorization": token} if token else {})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return bytes(response.read())


def slowest_answer_ms(site: fleets.GatehouseFleet, token: str) -> float:
    def poll() -> None:
        for _ in range(3):
            for path in ("/cluster/services?state=all", "/cluster/services?state=lost", "/cluster/services?service=app1", "/services"):
                get(23790, path, token)

    page = threading.Thread(target=poll)
    page.start()
    slowest = 0.0
    while page.is_alive():
        began = time.monotonic()
        dns_message.ask(fleets.DNS_PORT, dns_message.question(site.name(0)), address=fleets.address(0))
        slowest = max(slowest, time.monotonic() - began)
        time.sleep(0.002)
    return 1000 * slowest


def reconnect(site: fleets.GatehouseFleet) -> fleet.Figures:
    """The hosts are paused while the members start, and the cost of as long a time at rest is subtracted."""
    for host in site.hosts:
        host.pause()
    for step in (cluster.Daemon.kill, cluster.Daemon.spawn):
        for server in site.servers:
            step(server)
    site.site.shell("cluster/ctl endpoint health --command-timeout=60s --dial-timeout=60s")
    time.sleep(1)
    before = bytes_read(site.hosts)
    for host in site.hosts:
        host.resume()
    (busy,) = fleet.cores(RECONNECT_S, site.servers)
    received = bytes_read(site.hosts) - before
    (resting,) = fleet.cores(RECONNECT_S / 2, site.servers)
    return {f"Bytes to a host in the {RECONNECT_S} s after all members restart, kB": f"{received / 1000:,.0f}",
            "The members' CPU to reconnect one host, ms": f"{1000 * (busy - resting) * RECONNECT_S / len(site.hosts):.0f}"}


def measure(site: fleets.GatehouseFleet, proxy: pathlib.Path, seconds: float) -> fleet.Figures:
    with site.site.members[0].client() as writer:
        record_hosts(writer)
    for host in site.hosts:
        host.argv[len(fleets.NICE)] = str(proxy)
    site.hosts[0].argv[len(fleets.NICE) - 1] = "0"  # its latency is measured
    fleet.start(site)
    figures = {"Bytes to a quiet host per minute, kB": quiet_bytes(site.hosts, seconds)}
    with site.site.members[0].client() as writer:
        lose_hosts(writer)
        login = writer.call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="app", f2=proxy_setups.PASSWORD))
    figures[f"The same with {LOST} hosts lost, kB"] = quiet_bytes(site.hosts, seconds)
    figures["Series per host"] = f"{len(re.findall(rb'(?m)^[a-z]', get(23791, '/proxy/metrics'))):,}"
    figures["The slowest DNS answer beside listings, ms"] = f"{slowest_answer_ms(site, etcd_grpc.one(login.fields, 2).decode()):.0f}"
    figures |= reconnect(site)
    for host in site.hosts:
        host.stop()
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    side_by_side.add_options(parser)
    parser.set_defaults(seconds=60)
    parser.add_argument("--hosts", type=int, default=20, help="real proxies, a multiple of ten (default: %(default)s)")
    parser.add_argument("--beside", type=pathlib.Path, help="also measure this gatehouse-proxy, in front of the same members")
    options = parser.parse_args()
    network.enter()
    programs = side_by_side.shipped_directory(options)
    proxies = {"Gatehouse": programs / "gatehouse-proxy"} | ({"The other proxy": options.beside.resolve()} if options.beside else {})
    with contextlib.ExitStack() as stack:
        site = fleets.GatehouseFleet(stack, options.hosts, programs)
        site.site.shell("cluster/ctl role grant-permission app readwrite --prefix /skydns")
        columns = {title: measure(site, proxy, options.seconds) for title, proxy in proxies.items()}
    rows = [f"| {row} | {' | '.join(column[row] for column in columns.values())} |" for row in columns["Gatehouse"]]
    side_by_side.finish("Large fleet", [f"one run, {options.hosts} real proxies"],
                        [f"| | {' | '.join(columns)} |", "|---|" + "---:|" * len(columns), *rows], options.record)


if __name__ == "__main__":
    main()
