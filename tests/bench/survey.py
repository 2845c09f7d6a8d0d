#!/usr/bin/env tests/python
"""Times every interface on inputs that the other benchmarks do not use, and lists the worst ratios to the best peer.

The members require mutual TLS and have users. A ratio is Gatehouse's CPU time per operation divided by the peer's: HAProxy for the
proxy, etcd for the member, etcdctl for the tool and Consul for DNS. The figures show where to look, and are not recorded.
"""

import argparse
import contextlib
import dataclasses
import json
import pathlib
import re
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

from tests.bench import fleets, load_balancers, paired, spread
from tests.bench import side_by_side as bench
from tests.lib import certificates, cluster, etcd_grpc

PASSWORD = "made-up-password"
WORST = 10

LOADS = {
    "get, 9 B": "get -c8 -s4 --keys=3000 --value-size=9",
    "get, 70 kB": "get -c8 -s2 --keys=200 --value-size=70000",
    "get, 1 MB": "get -c4 -s1 --keys=12 --value-size=1000000",
    "list of 7 keys": "range -c8 -s1 --keys=3000 --range-keys=7 --value-size=90",
    "list of 5,000 keys": "range -c4 -s1 --keys=6000 --range-keys=5000 --value-size=40",
    "count of 6,000 keys": "count -c4 -s1 --keys=6000 --value-size=40",
    "put, 9 B": "put -c8 -s4 --keys=3000 --value-size=9",
    "put, 70 kB": "put -c4 -s1 --keys=200 --value-size=70000",
    "transaction, 3 kB": "txn -c8 -s1 --keys=3000 --value-size=3000",
    "keep-alive": "lease-keepalive -c8 -s4",
    "event of 30 kB to 3 watchers": "watch -c3 -s1 --watchers=3 --keys=50 --value-size=30000",
    "REST get, 9 B": "rest-get -c8 --keys=3000 --value-size=9",
    "REST get, 70 kB": "rest-get -c8 --keys=200 --value-size=70000",
    "REST put, 9 B": "rest-put -c8 --keys=3000 --value-size=9",
    "REST put, 70 kB": "rest-put -c4 --keys=200 --value-size=70000",
}
COMMANDS = {
    "put": "put /tool/one value",
    "list of 6,000 keys": "get --prefix /tool/",
    "the same as JSON": "get --prefix /tool/ -w json",
    "endpoint status": "endpoint status -w table",
    "snapshot save": "snapshot save {directory}/snapshot.db",
}
INSTANCES = {"small": 2, "large": 600}
QUERIES = {"A, 2 instances": "small.{} A", "SRV, 600 instances": "large.{} SRV", "unknown names": "missing{{}}.{} A"}


@dataclasses.dataclass
class Row:
    name: str
    cpu_us: dict[str, float]  # by program: ours, the peer, and perhaps an earlier build

    @property
    def ratio(self) -> float:
        ours, peer, *_ = self.cpu_us.values()
        return ours / peer

    def line(self) -> str:
        return f"| {self.name} | {self.ratio:.2f} | {'; '.join(f'{name} {spread.number(us)}' for name, us in self.cpu_us.items())} |"


class Survey:
    def __init__(self, options: argparse.Namespace, directory: pathlib.Path) -> None:
        self.options, self.directory = options, directory
        self.tls = certificates.make(directory)

    def programs(self, name: str, peer: dict[str, str]) -> dict[str, str]:
        earlier = self.options.earlier and self.options.earlier / name
        return {bench.OURS: bench.shipped(self.options, name), **peer, **({"earlier": str(earlier)} if earlier and earlier.exists() else {})}

    def compare(self, name: str, sides: list[str], cpu_us: Callable[[str], float]) -> Iterator[Row]:
        if re.search(self.options.only, name):
            rounds = paired.by_turns(sides, self.options.rounds, cpu_us)
            yield Row(name, dict(zip(sides, map(statistics.median, rounds), strict=True)))

    def member(self, stack: contextlib.ExitStack, program: str) -> tuple[cluster.Member, str]:
        """A member with users, and a token of root."""
        flags = ["--log-level=error", "--quota-backend-bytes=8000000000"]
        [member] = stack.enter_context(cluster.EtcdCluster(1, flags=flags, tls=self.tls, kind=program)).members
        for words in (f"user add root:{PASSWORD}", "user grant-role root root", "auth enable"):
            cluster.ctl(member.client_url, *bench.tls_flags(self.tls), *words.split())
        with contextlib.closing(etcd_grpc.Client(member.endpoint, tls=self.tls)) as client:
            response = client.call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="root", f2=PASSWORD))
        return member, etcd_grpc.one(response.fields, 2).decode()

    def loads(self, title: str, servers: dict[str, tuple[str, int, str]]) -> Iterator[Row]:
        """`servers` has each one's URL, process ID and token."""
        for number, (name, words) in enumerate(LOADS.items()):
            def cpu_us(side: str, words: str = f"{words} --prefix=/{number}/") -> float:
                url, pid, token = servers[side]
                return bench.load_at(self.options, url, pid, *words.split(), f"--token={token}", *bench.tls_flags(self.tls))["server_cpu_us_each"]
            yield from self.compare(f"{title}: {name}", list(servers), cpu_us)

    def proxies(self, stack: contextlib.ExitStack) -> Iterator[Row]:
        member, token = self.member(stack, bench.shipped(self.options))
        servers = {}
        for name, program in self.programs("gatehouse-proxy", {"HAProxy": ""}).items():
            if program:
                proxy = stack.enter_context(cluster.Proxy([member.client_url], program, flags=bench.tls_flags(self.tls)))
                servers[name] = proxy.endpoint, proxy.process.pid, token
            else:
                peer = stack.enter_context(load_balancers.haproxy(member.endpoint, self.tls, 2, self.directory))
                servers[name] = peer.url, peer.pids[0], token
        yield from self.loads("proxy", servers)

    def members(self, stack: contextlib.ExitStack) -> Iterator[Row]:
        programs = self.programs("gatehouse-member", {"etcd": cluster.ETCD_37})
        started = {name: self.member(stack, program) for name, program in programs.items()}
        yield from self.loads("member", {name: (each.client_url, each.process.pid, token) for name, (each, token) in started.items()})

    def tool(self, stack: contextlib.ExitStack) -> Iterator[Row]:
        member, token = self.member(stack, bench.shipped(self.options))
        bench.load(self.options, member, "get", "--requests=1", "--keys=6000", "--prefix=/tool/", f"--token={token}", *bench.tls_flags(self.tls))
        programs = self.programs("gatehousectl", {"etcdctl": str(cluster.oracle_go_bin() / "etcdctl")})
        for name, words in COMMANDS.items():
            def cpu_us(side: str, words: str = words.format(directory=self.directory)) -> float:
                (self.directory / "snapshot.db").unlink(missing_ok=True)
                before = resource.getrusage(resource.RUSAGE_CHILDREN)
                cluster.ctl(member.client_url, *bench.tls_flags(self.tls), f"--user=root:{PASSWORD}", *words.split(), program=programs[side])
                after = resource.getrusage(resource.RUSAGE_CHILDREN)
                return 1e6 * (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime)
            yield from self.compare(f"tool: {name}", list(programs), cpu_us)

    def dns(self, stack: contextlib.ExitStack) -> Iterator[Row]:
        instances = [(name, number, fleets.address(number)) for name, count in INSTANCES.items() for number in range(count)]
        [member] = stack.enter_context(cluster.EtcdCluster(1, kind=bench.shipped(self.options))).members
        with contextlib.closing(etcd_grpc.Client(member.endpoint)) as client:
            for name, number, host in instances:
                client.put(f"/skydns/consul/service/{name}/{number}", json.dumps({"host": host, "port": 80}))
        servers: dict[str, tuple[int, cluster.Daemon]] = {}
        for name, program in self.programs("gatehouse-proxy", {"Consul": ""}).items():
            port = cluster.free_port()
            if program:
                flags = [f"--dns-addr=127.0.0.1:{port}", f"--dns-zones={fleets.ConsulFleet.domain}"]
                servers[name] = port, stack.enter_context(cluster.Proxy([member.endpoint], program, flags=flags))
            else:
                servers[name] = port, self.consul(stack, port, instances)
        queries = self.directory / "queries"
        for name, query in QUERIES.items():
            queries.write_text("".join(query.format(fleets.ConsulFleet.domain).format(number) + "\n" for number in range(50_000)))
            yield from self.compare(f"DNS: {name}", list(servers), lambda side: self.query_us(*servers[side], queries))

    def consul(self, stack: contextlib.ExitStack, port: int, instances: list[tuple[str, int, str]]) -> cluster.Daemon:
        ports = {"dns": port, "grpc": -1, "serf_wan": -1, **{name: cluster.free_port() for name in ("http", "serf_lan", "server")}}
        services = [{"id": f"{name}{number}", "name": name, "address": host, "port": 80} for name, number, host in instances]
        (self.directory / "consul.json").write_text(json.dumps(
            {"ports": ports, "services": services, "disable_update_check": True, "log_level": "warn", "dns_config": {"use_cache": True}}))
        agent = cluster.Daemon("consul", [fleets.ConsulFleet.install(), "agent", "-dev", "-config-file=consul.json"], self.directory)
        stack.callback(agent.kill)
        agent.spawn()

        def registered() -> bool:
            status, body = cluster.http_get(ports["http"], "/v1/catalog/service/large") or (0, b"")
            return status == 200 and len(json.loads(body)) == INSTANCES["large"]
        cluster.wait_for(registered, "Consul to register the services")
        return agent

    def query_us(self, port: int, server: cluster.Daemon, queries: pathlib.Path) -> float:
        before = bench.cpu_seconds([server.process.pid])
        report = subprocess.check_output(["dnsperf", "-s127.0.0.1", f"-p{port}", "-e", "-q20", f"-l{self.options.seconds}", "-d", queries], text=True)
        answered = sum(map(int, re.findall(r"(?:NOERROR|NXDOMAIN) (\d+)", report)))
        return float(1e6 * (bench.cpu_seconds([server.process.pid]) - before) / answered)


def main() -> None:
    parts = {part.__name__: part for part in (Survey.proxies, Survey.members, Survey.tool, Survey.dns)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    bench.add_options(parser)
    parser.set_defaults(rounds=3, seconds=1)
    parser.add_argument("--parts", nargs="+", choices=parts, default=list(parts), help="default: all")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the rows whose names match")
    parser.add_argument("--earlier", type=lambda given: pathlib.Path(given).resolve(), metavar="DIRECTORY",
                        help="also measure the programs that this directory has")
    options = parser.parse_args()
    if "dns" in options.parts and not shutil.which("dnsperf"):
        sys.exit("dnsperf is missing; install Debian's package")
    rows = []
    for part in options.parts:
        with tempfile.TemporaryDirectory(prefix="bench-") as directory, contextlib.ExitStack() as stack:
            for row in parts[part](Survey(options, pathlib.Path(directory)), stack):
                print(row.line(), file=sys.stderr, flush=True)
                rows.append(row)
    worst = sorted(rows, key=lambda row: -row.ratio)[:WORST]
    bench.finish("The worst ratios", [f"medians of {options.rounds} alternating rounds of {options.seconds:g} s"],
                 ["| Operation | Ratio | CPU per operation, µs |", "|---|---:|---|", *(row.line() for row in worst)], write=False)


if __name__ == "__main__":
    main()
