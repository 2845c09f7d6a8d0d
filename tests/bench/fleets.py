"""Three servers and a fleet of application hosts, of Gatehouse or of Consul. Each host is a process with its own loopback address.

Ten hosts form one service, without health checks. The ports are fixed, so the caller needs its own network namespace.
"""

import abc
import base64
import contextlib
import ipaddress
import json
import pathlib
import re
import socket
import subprocess
import tempfile
import threading
import urllib.request

from tests.bench import proxy_setups
from tests.lib import cluster

INSTANCES = 10
DNS_PORT = 1053
# Real hosts have their own CPUs. Here they must neither displace the servers nor starve, as they would at idle priority.
NICE = ("nice", "-n", "19")


def address(host: int) -> str:
    return str(ipaddress.ip_address("127.16.0.1") + host)


def accept_all(listener: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while True:
            listener.accept()[0].close()


class Fleet(abc.ABC):
    """The servers are running. The hosts are configured, but not started."""

    domain: str
    servers: list[cluster.Daemon]
    keeps = False  # its services have keep-if-lost

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        self.hosts: list[cluster.Daemon] = []
        stack.callback(self.kill_hosts)

    def kill_hosts(self) -> None:
        for host in self.hosts:
            if host.alive():
                host.process.kill()
        for host in self.hosts:
            host.kill()

    def name(self, host: int) -> str:
        """The DNS name of the host's service."""
        return f"s{host // INSTANCES}.{self.domain}"

    def requests(self) -> dict[str, float]:
        """The servers' totals by method, if they report them."""
        return {}

    @abc.abstractmethod
    def leader(self) -> cluster.Daemon: ...

    @abc.abstractmethod
    def set_drained(self, host: int, drained: bool) -> None:
        """Asks the host to remove its instance from DNS, or to restore it."""

    @abc.abstractmethod
    def registrations(self) -> dict[str, int]:
        """For each instance, a number that changes if it leaves DNS and returns."""


class GatehouseFleet(Fleet):
    """As docs/production.md and docs/hosts.md set it up.

    The kind "defaults" removes the bundle's tuning, "open" disables authentication, and "kept" sets keep-if-lost.
    """

    domain = "web.cluster.local"

    def __init__(self, stack: contextlib.ExitStack, size: int, programs: pathlib.Path, kind: str = "bundle") -> None:
        self.site = proxy_setups.Production(stack, programs, password=False)
        super().__init__(stack)
        self.servers = [member.daemon for member in self.site.members]
        self.site.shell("gatehouse-setup --bundles cluster --group web --services web")
        self.site.shell("gatehouse-setup --install cluster/group-web.tar --no-start", "image")
        environment = self.site.settings("image", "proxy")
        config = pathlib.Path(environment.pop("GATEHOUSE_PROXY_CONFIG_FILE")).read_text(encoding="utf-8")
        if kind == "open":
            self.site.shell("cluster/ctl auth disable")
        if kind == "defaults":
            config = re.sub(r"(?m)^(threads|connect-timeout|health-check-interval): .*", "", config)
        self.keeps = kind == "kept"
        if self.keeps:
            application = stack.enter_context(socket.create_server(("", 80), backlog=4096))
            threading.Thread(target=accept_all, args=(application,), daemon=True).start()
        for host in range(size):
            directory = self.home / str(host)
            directory.mkdir()
            service = {"name": f"s{host // INSTANCES}.web", "instance": f"h{host}", "port": 80, "check": "none",
                       **({"keep-if-lost": "10m"} if self.keeps else {})}
            own = re.sub(r"127\.0\.0\.1:|0\.0\.0\.0:", f"{address(host)}:", config)
            (directory / "proxy.yaml").write_text(f"{own}services: {json.dumps([service])}\n")
            self.hosts.append(cluster.Daemon("proxy", [
                *NICE, programs / "gatehouse-proxy", "--config-file=proxy.yaml", f"--services-address={address(host)}",
                f"--data-dir={directory}/data", f"--mirror-dir={directory}/mirrors", f"--services-socket={directory}/socket",
            ], directory, environment))

    def requests(self) -> dict[str, float]:
        totals: dict[str, float] = {}
        for member in self.site.members:
            for method, count in re.findall(r'(?m)^grpc_server_msg_received_total.*grpc_method="(\w+)".* (\S+)$', member.scrape()):
                totals[method] = totals.get(method, 0) + float(count)
        return totals

    def leader(self) -> cluster.Daemon:
        return next(member.daemon for member in self.site.members if "\netcd_server_is_leader 1" in member.scrape())

    def set_drained(self, host: int, drained: bool) -> None:
        self.site.shell(f"gatehousectl service {'drain' if drained else 'resume'} s{host // INSTANCES}.web --instance h{host} "
                        f"--proxy unix://{self.home}/{host}/socket --command-timeout 60s")

    def registrations(self) -> dict[str, int]:
        listed = json.loads(self.site.shell("cluster/ctl get --prefix /skydns/ --keys-only -w json --command-timeout 60s"))
        return {base64.b64decode(pair["key"]).decode(): pair["create_revision"] for pair in listed.get("kvs", [])}


class ConsulFleet(Fleet):
    """Without TLS or ACLs, with the agents' DNS cache and the Raft timing that Consul advises for production."""

    domain = "service.consul"
    SERVERS = ("127.15.0.1", "127.15.0.2", "127.15.0.3")

    def __init__(self, stack: contextlib.ExitStack, size: int, program: str) -> None:
        super().__init__(stack)
        self.program = program
        self.servers = [self.agent(each, (), server=True, bootstrap_expect=3, performance={"raft_multiplier": 1}) for each in self.SERVERS]
        for server in self.servers:
            stack.callback(server.kill)
            server.spawn()
        cluster.wait_for(self.leader_address, "Consul's leader")
        dns = {"use_cache": True, "service_ttl": {"*": "5s"}}
        self.hosts += [self.agent(address(host), NICE, dns_config=dns, service={"name": f"s{host // INSTANCES}", "port": 80})
                       for host in range(size)]

    @staticmethod
    def install() -> str:
        """Returns the program's path. It may download, so call it before entering a network namespace."""
        return subprocess.run([cluster.ROOT / "tests/oracle/consul"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def agent(self, ip: str, launcher: tuple[str, ...], **settings: object) -> cluster.Daemon:
        directory = self.home / ip
        directory.mkdir()
        (directory / "consul.json").write_text(json.dumps({
            "node_name": ip.replace(".", "-"), "bind_addr": ip, "client_addr": ip, "data_dir": "data", "ports": {"dns": DNS_PORT},
            "retry_join": self.SERVERS, "retry_interval": "1s", "disable_update_check": True, "log_level": "warn",
            "limits": {"rpc_max_conns_per_client": 10_000}, **settings}))
        return cluster.Daemon("consul", [*launcher, self.program, "agent", "-config-file=consul.json"], directory)

    @staticmethod
    def call(ip: str, path: str, method: str = "GET") -> bytes:
        request = urllib.request.Request(f"http://{ip}:8500/v1/{path}", method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return bytes(response.read())

    def leader_address(self) -> str:
        with contextlib.suppress(OSError):
            return str(json.loads(self.call(self.SERVERS[0], "status/leader"))).partition(":")[0]
        return ""

    def leader(self) -> cluster.Daemon:
        return self.servers[self.SERVERS.index(cluster.wait_for(self.leader_address, "Consul's leader"))]

    def set_drained(self, host: int, drained: bool) -> None:
        self.call(address(host), f"agent/service/maintenance/s{host // INSTANCES}?enable={json.dumps(drained)}", "PUT")

    def registrations(self) -> dict[str, int]:
        checks = json.loads(self.call(cluster.wait_for(self.leader_address, "Consul's leader"), "health/state/passing"))
        return {check["Node"]: check["ModifyIndex"] for check in checks if check["Node"].replace("-", ".") not in self.SERVERS}
