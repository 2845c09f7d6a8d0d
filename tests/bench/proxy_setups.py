"""Three members and proxies in front of them: without TLS or users, or as docs/production.md sets them up."""

import contextlib
import dataclasses
import ipaddress
import itertools
import os
import pathlib
import re
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator

from tests.lib import certificates, cluster, etcd_grpc

PASSWORD = "made-up-password"
# gatehouse-setup uses fixed ports, so each host gets its own loopback address.
_addresses = (str(ipaddress.ip_address("127.192.0.0") + os.getpid() % 2**15 * 64 + index) for index in itertools.count(1))


@dataclasses.dataclass
class Server:
    """A member or a proxy, and the credentials with which the application reaches it."""

    daemon: cluster.Daemon
    endpoint: str
    metrics_url: str
    tls: certificates.Certificates | None = None
    metadata: tuple[tuple[str, str], ...] = ()

    def client(self) -> contextlib.closing[etcd_grpc.Client]:
        return contextlib.closing(etcd_grpc.Client(self.endpoint, self.metadata, tls=self.tls))

    def scrape(self) -> str:
        https = urllib.request.HTTPSHandler(context=self.tls.client_context() if self.tls else None)
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), https).open(self.metrics_url, timeout=60) as response:
            return response.read().decode()


class Plain:
    def __init__(self, stack: contextlib.ExitStack, programs: pathlib.Path) -> None:
        members = stack.enter_context(cluster.EtcdCluster(3, kind=programs / "gatehouse-member")).members
        self.members = [Server(each, each.endpoint, f"{each.client_url}/metrics") for each in members]

    @contextlib.contextmanager
    def proxy(self, program: pathlib.Path, *flags: str) -> Iterator[Server]:
        with cluster.Proxy([each.endpoint for each in self.members], program, flags=flags) as proxy:
            yield Server(proxy, proxy.endpoint, f"{proxy.url}/proxy/metrics")


class Production:
    """The user app may read and write /app/. With `password`, it logs in instead of relying on its certificate."""

    def __init__(self, stack: contextlib.ExitStack, programs: pathlib.Path, password: bool) -> None:
        self.programs, self.password = programs, password
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        self.hosts = list(itertools.islice(_addresses, 3))
        pki = self.home / "cluster/pki"
        self.tls = certificates.Certificates(pki / "ca.crt", pki / "client-app.crt", pki / "client-app.key")
        self.shell(f'gatehouse-setup --bundles cluster --certificate-users --backup-to "$PWD/backup" {" ".join(self.hosts)}')
        self.members = []
        for host in self.hosts:
            self.shell(f"gatehouse-setup --install cluster/{host}.tar --no-start", host)
            member = cluster.Daemon("member", [programs / "gatehouse-member"], self.home / host, self.settings(host, "member"))
            stack.callback(member.kill)
            member.spawn()
            self.members.append(Server(member, f"{host}:2379", f"https://{host}:2379/metrics", self.tls))
        self.shell(f"""gatehouse-setup --init cluster
            cluster/ctl role add app
            cluster/ctl role grant-permission app readwrite --prefix /app/
            cluster/ctl user add app:{PASSWORD}
            cluster/ctl user grant-role app app
            gatehousectl cert issue client app --dir cluster/pki""")

    def shell(self, script: str, host: str = "workstation") -> str:
        environment = {"PATH": f"{self.programs}:{cluster.ROOT}/packaging:{os.environ['PATH']}",
                       "GATEHOUSE_SETUP_ETC": str(self.home / host)}
        done = subprocess.run(["sh", "-ec", script], cwd=self.home, env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def settings(self, host: str, unit: str) -> dict[str, str]:
        return dict(re.findall(r"(?m)^(\w+)=(.*)", (self.home / host / f"default/gatehouse-{unit}").read_text()))

    @contextlib.contextmanager
    def proxy(self, program: pathlib.Path, *flags: str) -> Iterator[Server]:
        settings = {name.removeprefix("GATEHOUSE_PROXY_").lower().replace("_", "-"): value
                    for name, value in self.settings(self.hosts[0], "proxy").items()}
        settings |= re.findall(r"(?m)^([\w-]+): '?(.*?)'?$", pathlib.Path(settings.pop("config-file")).read_text())
        is_etcd = program.name == "etcd"
        names = ({"cert", "key", "cacert", "cert-file", "key-file", "trusted-ca-file"} if is_etcd else
                 settings.keys() - {"endpoints", "listen-addr", "advertise-client-url", "metrics-addr"})
        metrics = f"https://127.0.0.1:{cluster.free_port()}"
        with cluster.Proxy(settings["endpoints"].split(","), program,
                           flags=[*(f"--{name}={settings[name]}" for name in names), f"--metrics-addr={metrics}", *flags]) as proxy:
            server = Server(proxy, proxy.endpoint, f"{metrics}/proxy/metrics", self.tls)
            if self.password or is_etcd:  # etcd's proxy cannot pass on a certificate's user
                with server.client() as client:
                    response = client.call("/etcdserverpb.Auth/Authenticate", etcd_grpc.message(f1="app", f2=PASSWORD))
                server.metadata = (("token", etcd_grpc.one(response.fields, 2).decode()),)
            yield server
