"""Members with peer TLS and DNS names on the first hosts of a Lan, a proxy on the last, and their clients."""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence

import grpc

from tests.lib import certificates, cluster, etcd_grpc, network
from tests.network.hosts import Host, Lan, run

KEEP_ALIVE, LEASES = "/etcdserverpb.Lease/LeaseKeepAlive", "/etcdserverpb.Lease/LeaseLeases"
PATIENCE_S = 60  # for anything that should eventually happen


@dataclasses.dataclass(frozen=True)
class Product:
    name: str
    member: pathlib.Path
    proxy: pathlib.Path
    tool: pathlib.Path
    offline_tool: pathlib.Path


def add_program_options(parser: argparse.ArgumentParser, directory: str = "build/release/bin") -> None:
    for option, program in (("member", "gatehouse-member"), ("proxy", "gatehouse-proxy"), ("tool", "gatehousectl")):
        parser.add_argument(f"--{option}", type=os.path.abspath, default=cluster.ROOT / directory / program)


def enter_lab(options: argparse.Namespace) -> tuple[Product, Product]:
    """Enters a network namespace, and returns Gatehouse and etcd. Exits as skipped where either step is impossible."""
    try:
        oracle = cluster.oracle_go_bin()
        network.enter()
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    return (Product("Gatehouse", options.member, options.proxy, options.tool, options.tool),
            Product("etcd", oracle / "etcd", oracle / "etcd", oracle / "etcdctl", oracle / "etcdutl"))


def eventually(condition: Callable[[], object], timeout_s: float = PATIENCE_S) -> bool:
    with contextlib.suppress(TimeoutError):
        return bool(cluster.wait_for(condition, "", timeout_s))
    return False


class Server(network.Member):
    """A member or a proxy. Clients reach it without TLS."""

    def __init__(self, name: str, host: Host, argv: list[object], port: int) -> None:
        cluster.Daemon.__init__(self, name, [*host.launcher, *argv], host.directory)
        self.host, self.port, self.headers = host, port, {}

    @property
    def endpoint(self) -> str:  # type: ignore[override]
        return f"{self.host.address}:{self.port}"

    def killed(self) -> bool:
        """By the scenario, as opposed to having exited."""
        return self.process is not None and self.process.poll() == -signal.SIGKILL

    def writes(self) -> bool:
        return self.check_alive() and self.get("/v3/kv/put", b'{"key":"aw=="}', timeout_s=3) is not None

    def latency(self, client: Host, *cases: str) -> dict[str, float]:
        """Milliseconds for cases of latency.py, as a client on that host sees them."""
        script = pathlib.Path(__file__).with_name("latency.py")
        return dict(json.loads(run(*client.launcher, sys.executable, "-B", script, self.endpoint, *cases)))


class Deployment(contextlib.ExitStack):
    def __init__(self, product: Product, lan: Lan, size: int = 3) -> None:
        super().__init__()
        self.product, self.lan = product, lan
        self.hosts = lan.hosts[:size]
        self.members: list[Server] = []
        self.servers: list[Server] = []

    def launch(self, name: str, host: Host, *argv: object, port: int = 2379) -> Server:
        server = Server(name, host, list(argv), port)
        self.servers.append(server)
        self.callback(server.kill)
        server.spawn()
        return server

    def start(self, *flags: str, peer_host: Callable[[Host], str] = lambda host: host.name,
              certified: Callable[[Host], str] = lambda host: f"DNS:{host.name}") -> bool:
        """Whether the cluster forms. `certified` gives the names in a host's peer certificate."""
        authority = certificates.make(self.lan.directory / "ca")
        urls = {host: f"https://{peer_host(host)}:2380" for host in self.hosts}
        for host in self.hosts:
            made = certificates.make(host.directory / "tls", certified(host), authority)
            self.start_member(
                host, "--listen-peer-urls=https://[::]:2380", f"--initial-advertise-peer-urls={urls[host]}",
                "--initial-cluster=" + ",".join(f"m{each.number}={url}" for each, url in urls.items()), "--peer-client-cert-auth",
                f"--peer-cert-file={made.cert}", f"--peer-key-file={made.key}", f"--peer-trusted-ca-file={made.ca}", *flags)
        return self.all_write()

    def start_member(self, host: Host, *flags: str) -> None:
        self.members.append(self.launch(
            f"m{host.number}", host, self.product.member, f"--name=m{host.number}", f"--data-dir={host.directory}/data",
            "--listen-client-urls=http://0.0.0.0:2379", f"--advertise-client-urls=http://{host.name}:2379", "--unsafe-no-fsync", *flags))

    def start_proxy(self, *flags: str, host: Host | None = None, port: int = 2379, names: Sequence[str] = ()) -> Server:
        names = names or [each.name for each in self.hosts]
        proxy = self.launch("proxy", host or self.lan.hosts[-1], self.product.proxy, "grpc-proxy", "start", f"--listen-addr=0.0.0.0:{port}",
                            "--advertise-client-url=", f"--data-dir={self.lan.directory}/proxy",
                            "--endpoints=" + ",".join(f"{name}:2379" for name in names), *flags, port=port)
        eventually(lambda: proxy.check_alive() and (proxy.get("/v3/kv/range", b'{"key":"aw=="}') or "started gRPC proxy" in proxy.log()))
        return proxy

    def all_write(self) -> bool:
        return all(eventually(member.writes) for member in self.members if not member.killed())

    def leader(self) -> Server:
        return cluster.wait_for(lambda: next((member for member in self.members if member.alive() and member.leads()), None), "a leader")

    def followers(self) -> list[Server]:
        leader = self.leader()
        return [member for member in self.members if member is not leader and member.alive()]

    def tool(self, members: list[Server], *arguments: object) -> subprocess.CompletedProcess[str]:
        """Runs the command-line tool on the proxy's host, with the names of these members."""
        endpoints = ",".join(f"{member.host.name}:2379" for member in members)
        return subprocess.run([*self.lan.hosts[-1].launcher, self.product.tool, f"--endpoints={endpoints}", *map(str, arguments)],
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    def tool_writes(self, *members: Server) -> bool:
        return self.tool(list(members), "put", "k", "v").returncode == 0

    def client(self, server: Server) -> etcd_grpc.Client:
        return self.enter_context(contextlib.closing(etcd_grpc.Client(server.endpoint)))

    def leases_kept(self, servers: list[Server], count: int, ttl_s: int = 6) -> int:
        """Renews leases through `servers` every third of their TTL, for one and a half TTLs. Returns how many remain."""
        leader = self.client(self.leader())
        grant = leader.channel.unary_unary(etcd_grpc.GRANT)
        first = int(time.time()) << 20
        requests = [etcd_grpc.message(f1=first + i) for i in range(count)]
        for begin in range(0, count, 500):
            for call in [grant.future(etcd_grpc.message(f1=ttl_s, f2=first + i), PATIENCE_S) for i in range(begin, count)[:500]]:
                call.result()
        # etcd renews the leases of one stream one after another.
        streams = [client.stream(KEEP_ALIVE) for client in map(self.client, servers) for _ in range(1 + count // 1000)]
        began = time.monotonic()
        for round_number in range(5):
            for i, request in enumerate(requests):
                streams[i % len(streams)].send(request)
            time.sleep(max(0, began + (round_number + 1) * ttl_s / 3 - time.monotonic()))
        try:
            listed = self.client(self.leader()).call(LEASES, b"").fields.get(2, [])
        except grpc.RpcError:
            listed = []
        for stream in streams:
            stream.cancel()
        return len(set(listed) & set(requests))
