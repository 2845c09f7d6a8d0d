"""The stage for run.py: hosts in network namespaces, and clients that count their failures."""

import collections
import contextlib
import http.client
import os
import pathlib
import signal
import string
import subprocess
import sys
import threading
from collections.abc import Iterator
from typing import Self

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1]))

from tests.lib import cluster, network

HAPROXY = cluster.ROOT / "build/haproxy/usr/sbin/haproxy"
NGINX = cluster.ROOT / "build/nginx/usr/sbin/nginx"
PROMETHEUS = cluster.ROOT / "build/prometheus/usr/bin/prometheus"
DEFAULT_PROGRAMS = cluster.ROOT / "build/release/bin"
wait_for = cluster.wait_for


class Host:
    """A network namespace with a working directory."""

    def __init__(self, net: network.Network, node: int, work: pathlib.Path) -> None:
        self.name = f"host{node}"
        self.address = net.peer_address(node)  # for the other hosts
        self.public_address = net.client_address(node)  # for the clients
        self.directory = work / self.name
        self.daemons: dict[str, cluster.Daemon] = {}
        self._enter = net.at(node)
        (self.directory / "services.d").mkdir(parents=True)

    def install(self, file: str, into: str = ".", version: int = 1) -> None:
        """Copies a file of this example to the host, and fills in its $variables."""
        text = string.Template((HERE / file).read_text()).substitute(
            name=self.name, directory=self.directory, examples=HERE.parent, nginx=NGINX, version=version)
        path = self.directory / into / file
        path.write_text(text)
        path.chmod(0o644)

    def start(self, name: str, *argv: object) -> None:
        # In its own process group, which nginx's workers and an upgraded proxy inherit.
        self.daemons[name] = cluster.Daemon(name, ["setsid", *self._enter, *argv], self.directory)
        self.daemons[name].spawn()

    def start_nginx(self, name: str) -> None:
        self.start(name, NGINX, "-e", "stderr", "-p", self.directory, "-c", f"{name}.conf")

    def kill(self, name: str) -> None:
        process = self.daemons.pop(name).process
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def run(self, command: str) -> str:
        print(f"  {self.name}# {command}", flush=True)
        return self.output(command)

    def output(self, command: str) -> str:
        done = subprocess.run([*self._enter, *command.split()], cwd=self.directory, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{command}: {done.stderr}")
        return done.stdout

    def get(self, port: int, path: str = "/", headers: dict[str, str] | None = None) -> str:
        """The body of a successful response, otherwise "". There is no retry."""
        connection = http.client.HTTPConnection(self.public_address, port, timeout=10)
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", path, headers=headers or {})
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else ""
        return ""


class Client(threading.Thread):
    """Repeats one request, up to 50 times a second, while it is used as a context manager."""

    def __init__(self, name: str, host: Host, port: int, path: str = "/", headers: dict[str, str] | None = None) -> None:
        super().__init__(name=name)
        self.sent = self.failed = 0
        self._request = lambda: host.get(port, path, headers)
        self._recent: collections.deque[str] = collections.deque(maxlen=12)
        self._over = threading.Event()

    def run(self) -> None:
        while not self._over.wait(0.02):
            answer = self._request()
            self.sent += 1
            self.failed += not answer
            self._recent.append(answer)

    def recent_answers(self) -> set[str]:
        return set(self._recent.copy())

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *unused: object) -> None:
        self._over.set()
        self.join()


def prepare(programs: pathlib.Path) -> None:
    """Fetches the third-party programs, and moves this process to a private network."""
    try:
        if os.geteuid() != 0:
            raise cluster.NotHere("run this as root; only root can declare a template")
        if not (programs / "gatehouse-proxy").exists():
            raise cluster.NotHere(f"{programs} has no gatehouse-proxy; build the programs or pass --bin")
        if network.INSIDE not in os.environ:
            subprocess.run([HERE / "unpack"], check=True)
        network.enter()
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
    os.environ["PATH"] = f"{programs.resolve()}:{os.environ['PATH']}"
    os.environ["LD_LIBRARY_PATH"] = ":".join(map(str, HAPROXY.parents[1].glob("lib/*-linux-*")))


@contextlib.contextmanager
def three_hosts(work: pathlib.Path) -> Iterator[list[Host]]:
    with network.Network(3) as net:
        hosts = [Host(net, node, work) for node in net.nodes]
        try:
            yield hosts
        except Exception:
            for host in hosts:
                for name, daemon in host.daemons.items():
                    print(f"==== {name} on {host.name}\n{cluster.tail(daemon.log(), 15)}", file=sys.stderr)
            raise
        finally:
            for host in hosts:
                for name in list(host.daemons):
                    host.kill(name)
