"""Clusters with proxies, services and a light load over gRPC, REST and DNS, for tests that watch them for minutes."""

import contextlib
import itertools
import os
import queue
import signal
import socket
import threading
from collections.abc import Sequence

import grpc

from tests.dashboards import support
from tests.lib import cluster, dns_message, etcd_grpc, etcd_rest
from tests.lib.certificates import Certificates
from tests.lib.etcd_grpc import message

PAUSE_S = 0.5  # between turns of the load
STALL_S = 0.7  # above the limits for latency, and below the election timeout


class Service:
    """Passes a TCP check until it is closed."""

    def __init__(self) -> None:
        self.port = cluster.free_port()
        self._listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                self._listener.accept()[0].close()

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)  # wakes accept()
        self._listener.close()


class System(contextlib.ExitStack):
    """Only the first proxy receives load. `off` has the texts of the panels that may be empty, because a feature is not in use."""

    def __init__(self, name: str, off: set[str], size: int, kind: str, flags: Sequence[str] = (),
                 tls: Certificates | None = None) -> None:
        super().__init__()
        self.name, self.off, self._tls = name, off, tls
        self.members = self.enter_context(cluster.EtcdCluster(size, support.WORK / name, flags, tls, kind)).members
        self.proxies: list[cluster.Proxy] = []
        self.services: dict[str, Service] = {}
        self.stalled_member: cluster.Member | None = None  # is paused during each write
        self.errors: list[Exception] = []  # of the load
        self._dns_port = 0
        self._stop = threading.Event()

    def add_proxy(self, *flags: str, endpoints: Sequence[str] = ()) -> None:
        if self._tls:
            flags += (f"--cacert={self._tls.ca}", f"--cert={self._tls.cert}", f"--key={self._tls.key}")
        self.proxies.append(self.enter_context(
            cluster.Proxy(endpoints or [each.client_url for each in self.members], support.PROGRAMS["proxy"], flags=flags)))

    def host_flags(self) -> list[str]:
        """Flags for a proxy with DNS, the services web and db, and a template if the user is root."""
        directory = support.WORK / self.name / "services.d"
        directory.mkdir()
        files = {}
        for name in ("web", "db"):
            self.services[name] = self.enter_context(contextlib.closing(Service()))
            files[name] = f"services: [{{name: {name}, port: {self.services[name].port}}}]\n"
        if os.geteuid() == 0:
            source = directory.parent / "template"
            source.write_text("text")
            source.chmod(0o644)
            files["file"] = f"templates: [{{source: {source}, destination: {directory.parent}/file, keys: /t/}}]\n"
        for name, text in files.items():
            (directory / f"{name}.yaml").write_text(text)
            (directory / f"{name}.yaml").chmod(0o644)
        self._dns_port = cluster.free_port()
        return [f"--services-dir={directory}", f"--dns-addr=127.0.0.1:{self._dns_port}", "--dns-zones=cluster.local"]

    def start_load(self) -> None:
        """Sends requests to the first proxy and directly to the first member."""
        for client in (etcd_grpc.Client(self.proxies[0].endpoint), etcd_grpc.Client(self.members[0].endpoint, tls=self._tls)):
            self.callback(client.close)
            for _ in range(4):
                client.watch().create("/busy/", "/busy0")
            thread = threading.Thread(target=self._repeat, args=(client,))
            thread.start()
            self.callback(thread.join)
        self.callback(self._stop.set)

    def _repeat(self, client: etcd_grpc.Client) -> None:
        for turn in itertools.takewhile(lambda _: not self._stop.wait(PAUSE_S), itertools.count()):
            try:
                revision = self._write(client, f"/busy/{turn % 20}")
                for _ in range(3):
                    client.range("/busy/", "/busy0", limit=5)
                if turn % 10 == 0:
                    self._use_the_rest(client, revision)
            except (grpc.RpcError, queue.Empty, *etcd_rest.NO_RESPONSE, AssertionError) as error:  # expected only during faults
                self.errors.append(error)

    def _write(self, client: etcd_grpc.Client, key: str) -> int:
        if member := self.stalled_member:
            member.pause()
            # Unlike resume(), this does nothing if the test has killed the member by then.
            threading.Timer(STALL_S, member.process.send_signal, (signal.SIGCONT,)).start()
        return int(client.put(key, "v" * 100).revision)

    def _use_the_rest(self, client: etcd_grpc.Client, revision: int) -> None:
        """Includes what healthy clients do that does not end with OK: they cancel streams, and revoke a lease twice."""
        client.delete("/busy/7")
        client.range("/quiet/", "/quiet0")
        lease = client.grant(60)
        keep_alive, watch = client.stream(etcd_grpc.KEEP_ALIVE), client.watch()
        keep_alive.send(message(f1=lease))
        keep_alive.receive()
        watch.create("/other")
        keep_alive.cancel()
        watch.close()
        client.call(etcd_grpc.REVOKE, message(f1=lease))
        with contextlib.suppress(grpc.RpcError):
            client.call(etcd_grpc.REVOKE, message(f1=lease))
        with contextlib.suppress(grpc.RpcError):  # the other client may have compacted further
            client.compact(revision - 100)
        etcd_rest.post(self.proxies[0], "/v3/kv/range", {"key": etcd_rest.b64("/busy/1")})
        if self._dns_port:
            dns_message.ask(self._dns_port, dns_message.question("web.cluster.local"))
