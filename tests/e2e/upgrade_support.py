"""Shared by the tests of upgrades and socket activation: a proxy whose program can be replaced, and steady load."""

import collections
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import struct
import threading

from tests.e2e import support
from tests.e2e.auth_support import AuthCase
from tests.lib import cluster, dns_message
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64


def running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class UnixConnection(http.client.HTTPConnection):
    def __init__(self, path):
        super().__init__("localhost")
        self.path = str(path)

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(support.CALL_TIMEOUT_S)
        self.sock.connect(self.path)


def connection_to(port):
    return http.client.HTTPConnection("127.0.0.1", port, timeout=support.CALL_TIMEOUT_S)


def request(connection, path, body=None, headers=None):
    """One request, which http.client never retries. Returns the response."""
    connection.request("GET" if body is None else "POST", path, body and json.dumps(body), headers or {})
    response = connection.getresponse()
    text = response.read()
    assert response.status == 200 and b'"error"' not in text, (response.status, text)
    return response


def resolves(port, tcp=False, name="web.cluster.local"):
    query = dns_message.question(name)
    if tcp:
        with support.connect(port) as stream, stream.makefile("rb") as reader:
            stream.sendall(struct.pack("!H", len(query)) + query)
            answer = reader.read(struct.unpack("!H", reader.read(2))[0])
    else:
        answer = dns_message.ask(port, query)
    return answer[3] & 15 == 0 and answer[7] == 1


class Load:
    """Repeats each client on its own thread. A client fails by raising or by returning something false."""

    def __init__(self, **clients):
        self.clients, self.counts, self.failures, self.over = clients, collections.Counter(), [], threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=each) for each in clients.items()]

    def repeat(self, name, client):
        while not self.over.wait(0.005):
            try:
                assert client()
            except Exception as error:  # noqa: BLE001  reported by __exit__
                self.failures.append((name, repr(error)))
            self.counts[name] += 1

    def advance(self):
        before = {name: self.counts[name] for name in self.clients}
        wait_for(lambda: all(self.counts[name] >= count + 5 for name, count in before.items()), "requests of every client")

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *unused):
        self.over.set()
        for thread in self.threads:
            thread.join()
        assert not self.failures, (len(self.failures), self.failures[:5])


class UpgradeCase(AuthCase):
    def setUp(self):
        super().setUp()
        self.home = self.scratch()
        self.program, self.config, self.unix = (self.home / name for name in ("gatehouse-proxy", "proxy.yaml", "socket"))
        self.port, self.dns, self.metrics = (cluster.free_port() for _ in range(3))
        self.install()

    def install(self, script=None):
        """Puts a shell script, or the real proxy, at the program's path."""
        self.program.unlink(missing_ok=True)
        if script is None:
            self.program.symlink_to(support.PROXY)
        else:
            self.program.write_text(f"#!/bin/sh\n{script}\n")
            self.program.chmod(0o755)

    def configure(self, users, **changes):
        settings = {
            "endpoints": users.etcd.endpoints, "listen_addr": [f"127.0.0.1:{self.port}", f"unix://{self.unix}"],
            "metrics_addr": f"http://127.0.0.1:{self.metrics}", "data_dir": str(self.home / "data"),
            "dns_addr": f"127.0.0.1:{self.dns}", "dns_zones": ["cluster.local"], "dns_public": True,
            "mirror": ["/app/"], "mirror_dir": str(self.home / "mirrors"), "user": "app:secret", "services_linger": "0s",
            "services": [{"name": "web", "instance": "one", "address": "127.0.0.1", "port": users.member.health_port}],
            **changes}
        self.config.write_text(json.dumps({k.replace("_", "-"): v for k, v in settings.items() if v is not None}))

    def start(self, *launcher, environment=None):
        self.first = self.daemon(*launcher, self.program, f"--config-file={self.config}", environment=environment)
        self.pid = self.first.process.pid
        self.addCleanup(self.kill_successors, self.first)
        wait_for(lambda: self.first.check_alive() and cluster.http_get(self.port, "/livez"), "the proxy")
        wait_for(lambda: resolves(self.dns), "the service")

    def kill_successors(self, first):
        for pid in re.findall(r" as process (\d+)", first.log()):
            with contextlib.suppress(OSError):
                if str(self.config) in pathlib.Path(f"/proc/{pid}/cmdline").read_text():
                    os.kill(int(pid), signal.SIGKILL)

    def upgrade(self):
        """Returns the old process's ID."""
        code, out, err = cluster.command(support.PROXY, "upgrade", self.pid)
        self.assertEqual(code, 0, err)
        old, self.pid = self.pid, int(out.split()[1])
        return old

    def stop(self):
        os.kill(self.pid, signal.SIGTERM)
        wait_for(lambda: not running(self.pid), "the proxy to exit")

    def load(self, users):
        token, key = users.login("app"), {"key": b64("/app/key")}
        users.put("/app/key", "value")
        lease = {"ID": users.as_root("lease/grant", TTL=600)["ID"]}
        grpc = self.client(f"127.0.0.1:{self.port}", token)
        reads, renewals, probes = connection_to(self.port), connection_to(self.port), connection_to(self.metrics)
        unix = UnixConnection(self.unix)
        return Load(grpc_put=lambda: grpc.put("/app/key", "value"),
                    grpc_get=lambda: grpc.range("/app/key"),
                    keep_alive=lambda: request(reads, "/v3/kv/range", key, token),
                    renewal=lambda: request(renewals, "/v3/lease/keepalive", lease, token),
                    new_connection=lambda: request(connection_to(self.port), "/v3/kv/put", key, token),
                    unix=lambda: request(unix, "/v3/kv/range", key, token),
                    readiness=lambda: request(probes, "/readyz"),
                    dns_udp=lambda: resolves(self.dns),
                    dns_tcp=lambda: resolves(self.dns, tcp=True))
