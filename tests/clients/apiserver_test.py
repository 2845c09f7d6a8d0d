#!/usr/bin/env tests/python
"""Across two five-second outages of all members and three slow fsyncs of the leader, kube-apiserver must fail no more requests
behind a proxy than directly.

Two API servers share the members, each with its own key prefix. Both receive the same requests at a fixed rate.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import http.client
import json
import pathlib
import ssl
import subprocess
import time

from tests.clients import support
from tests.clients.outages import Restart, Unreachable, stall
from tests.clients.remote_cluster import RemoteCluster, Route
from tests.lib import cluster, etcd_rest
from tests.packages.containers import tool_directory

TOKEN = "made-up-token"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
REQUESTS_PER_OUTAGE = 100
INTERVAL_S = 0.15
FSYNC_S = 1.6
START_TIMEOUT_S = 180


class ApiServer(cluster.Daemon):
    def __init__(self, program: pathlib.Path, route: Route, directory: pathlib.Path) -> None:
        self.port = cluster.free_port()
        self.requests = 0
        self.failures: list[str] = []
        key, tokens = directory / f"{route.name}.key", directory / f"{route.name}.csv"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        tokens.write_text(f"{TOKEN},admin,1,system:masters\n")
        super().__init__(route.name, [
            "env", "-i", program, "--etcd-servers=" + ",".join(f"http://{endpoint}" for endpoint in route.endpoints),
            f"--etcd-prefix=/{route.name}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            f"--secure-port={self.port}", "--endpoint-reconciler-type=none", "--cert-dir=.", f"--token-auth-file={tokens}",
            "--service-cluster-ip-range=10.96.0.0/24", "--service-account-issuer=https://kubernetes.test",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}"], directory / route.name)

    def error_of(self, method: str, path: str, body: dict | None = None) -> str | None:
        """Sends a request without retrying it."""
        media_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=70, context=ssl._create_unverified_context())
        with contextlib.closing(connection):
            try:
                connection.request(method, path, json.dumps(body) if body else None,
                                   {"Authorization": f"Bearer {TOKEN}", "Content-Type": media_type})
                response = connection.getresponse()
                text = response.read().decode().strip()
            except etcd_rest.NO_RESPONSE as error:
                return f"{method}: {support.describe(error)}"
        return None if response.status < 300 else f"{method}: {response.status} {text[:250]}"

    def ready(self) -> bool:
        time.sleep(0.5)  # each probe costs a handshake
        return self.check_alive() and not any(self.error_of("GET", path) for path in ("/readyz", "/api/v1/namespaces/default"))

    def create(self, name: str) -> str | None:
        return self.error_of("POST", CONFIG_MAPS, {"metadata": {"name": name}})

    def request(self, number: int) -> None:
        """Creates, reads, updates or lists, in turn."""
        match number % 4:
            case 0:
                error = self.create(f"new-{number}")
            case 1:
                error = self.error_of("GET", f"{CONFIG_MAPS}/shared")
            case 2:
                error = self.error_of("PATCH", f"{CONFIG_MAPS}/shared", {"data": {"number": str(number)}})
            case _:
                error = self.error_of("GET", CONFIG_MAPS)
        if error:
            self.failures.append(error)


def send_requests(servers: list[ApiServer]) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(servers) * REQUESTS_PER_OUTAGE) as threads:
        requests = []
        for _ in range(REQUESTS_PER_OUTAGE):
            for server in servers:
                requests.append(threads.submit(server.request, server.requests))
                server.requests += 1
            time.sleep(INTERVAL_S)
    for request in requests:
        request.result()


def run(options: argparse.Namespace, directory: pathlib.Path, stack: contextlib.ExitStack) -> list[str]:
    program = tool_directory() / "kube-apiserver"
    remote = RemoteCluster(options.member, directory, stack)
    remote.route("direct")
    remote.add_proxy(remote.route("proxied"), options.proxy)
    direct, proxied = servers = [ApiServer(program, route, directory) for route in remote.routes]
    for server in servers:
        stack.callback(server.kill)
        server.spawn()
        cluster.wait_for(server.ready, f"the {server.name} API server", START_TIMEOUT_S)
        error = server.create("shared")
        assert error is None, error
    for outage in (Restart(remote), Unreachable(remote)):
        outage.inject()  # no request is in flight, so none fails by chance
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            load = thread.submit(send_requests, servers)
            outage.recover()
            load.result()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        load = thread.submit(send_requests, servers)
        for _ in range(3):
            time.sleep(FSYNC_S)
            stall(remote, "leader-fsync", FSYNC_S)
        load.result()
    for server in servers:
        print(f"{server.name}: {len(server.failures)} of {server.requests} requests failed")
        for error, times in collections.Counter(server.failures).most_common(5):
            print(f"    {times} x {error}")
    if len(direct.failures) > direct.requests / 10:
        return ["the direct API server failed too many requests to be a standard"]
    return ["the API server failed more requests behind the proxy"] if len(proxied.failures) > len(direct.failures) else []


if __name__ == "__main__":
    support.main(run, support.argument_parser(__doc__, languages=()).parse_args())
