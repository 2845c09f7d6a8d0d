#!/usr/bin/env tests/python
"""Every HTTP route and gRPC method answers each kind of caller with the same status as in the previous release.

When a release is recorded, the candidate paths are the string literals in its source and the pages that /debug/ lists. A path
is a route of a listener if the release answers some method with a status other than 404.
"""

import contextlib
import http.client
import json
import re
import sys

import grpc

from tests.compatibility import accepted, differences, recording, support
from tests.compatibility.deployment import Deployment, deployed, port_of, scrape
from tests.lib import cluster, etcd_rest

METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS")
HEADERS = ("content-type", "allow", "location", "www-authenticate")
GRPC_METHOD = r"/[\w.]+\.[A-Z]\w+/[A-Z]\w+"
# Paths with a variable part, and the older prefixes of the REST API.
EXAMPLES = ("/v3/key?key=a", "/v2/keys/a", "/local/services/a", "/local/services/a/drain", "/v3beta/kv/range", "/v3alpha/kv/range")
TIMEOUT_S = 20


def literal_paths() -> set[str]:
    source = support.previous_source()
    paths = {path for directory in ("common", "etcd", "member", "proxy") for kind in ("*.cc", "*.h")
             for file in (source / directory).rglob(kind) for path in re.findall(r'"(/[\w./-]*)"', file.read_text(encoding="utf-8"))}
    return paths | {f"/v3{path}" for path in paths if not re.fullmatch(GRPC_METHOD, path)} | set(EXAMPLES)


def listeners(servers: Deployment) -> dict[str, int]:
    member = servers.members[0]
    return {"member": port_of(member.endpoint), "member-metrics": member.health_port, "member-peer": port_of(member.peer_url),
            "proxy": servers.proxy.port, "proxy-metrics": servers.proxy_metrics_port}


def request_for(path: str) -> tuple[object, bytes]:
    """A request that is answered without waiting, as JSON and as protobuf."""
    return {
        "lock": ({"lease": 1}, b"\x10\x01"),  # no such lease
        "campaign": ({"lease": 1}, b"\x10\x01"),
        "observe": ({"name": "ZQ=="}, b"\x0a\x01e"),  # the key e/1 is its leader
        "watch": ({"create_request": {"key": "YQ=="}}, b"\x0a\x03\x0a\x01a"),
        **dict.fromkeys(("put", "range", "rangestream", "deleterange"), ({"key": "Yg=="}, b"\x0a\x01b")),
    }.get(path.rpartition("/")[2].lower(), ({}, b""))


def ask_http(port: int, method: str, path: str, token: str = "") -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        connection.request(method, path, json.dumps(request_for(path)[0]).encode() if method in ("POST", "PUT") else None,
                           {"authorization": token} if token else {})
        with connection.getresponse() as response:
            return " ".join([str(response.status), *(f"{name}={response.headers[name]}" for name in HEADERS if name in response.headers)])


def ask_grpc(port: int, path: str, token: str) -> str:
    with grpc.insecure_channel(f"127.0.0.1:{port}", [("grpc.enable_http_proxy", 0)]) as channel:
        try:
            next(channel.unary_stream(path)(request_for(path)[1], TIMEOUT_S, [("token", token)] if token else []), None)
        except grpc.RpcError as error:
            return error.code().name
    return "OK"


def find_requests(programs: support.Programs) -> list[tuple[str, str, str]]:
    """(listener, method, path)"""
    paths, requests = literal_paths(), []
    with deployed(programs, 1) as servers:
        servers.ctl("put", "e/1", "leader")
        ports = listeners(servers)
        rpcs = {path for path in paths if re.fullmatch(GRPC_METHOD, path)}
        for listener in ("member", "proxy"):
            pages = re.findall(r"/debug/\w+", scrape(ports[listener], "/debug/"))
            assert pages and rpcs
            paths.update(pages)
            requests += [(listener, "gRPC", path) for path in sorted(rpcs)]
        for listener, port in ports.items():
            routes = [path for path in sorted(paths - rpcs)
                      if any(not ask_http(port, method, path).startswith("404") for method in ("GET", "POST", "PUT", "DELETE"))]
            assert routes, f"{listener} has no routes"
            print(f"{listener}: {len(routes)} routes", flush=True)
            requests += [(listener, method, path) for path in routes for method in METHODS]
    return requests


def log_in(servers: Deployment, user: str) -> str:
    login = {"name": user, "password": "secret"}
    return etcd_rest.post(servers.endpoints[0], "/v3/auth/authenticate", login, timeout_s=TIMEOUT_S)["token"]


def answers(programs: support.Programs, requests: list[tuple[str, str, str]]) -> dict[str, str]:
    # Some requests change the state, so their order must not depend on where the list came from.
    requests = sorted(requests, key=lambda each: (each[1] != "gRPC", each[0], each[2], ("gRPC", *METHODS).index(each[1])))
    found = {}
    with deployed(programs, 1) as servers:
        servers.ctl("put", "e/1", "leader")
        ports = listeners(servers)
        for caller in ("no-auth", "anonymous", "user", "root"):
            if caller == "anonymous":
                for command in ("user add root:secret", "user add user:secret", "auth enable"):
                    servers.ctl(*command.split())
                cluster.wait_for(lambda: ask_grpc(ports["proxy"], "/etcdserverpb.KV/Range", "") != "OK", "the proxy to require a user")
            token = log_in(servers, caller) if caller in ("user", "root") else ""
            for listener, method, path in requests:
                port = ports[listener]
                answer = ask_grpc(port, path, token) if method == "gRPC" else ask_http(port, method, path, token)
                found[f"{listener} {caller} {method} {path}"] = answer
                if caller == "root" and path.lower().endswith("disable") and answer.startswith(("OK", "200")):
                    servers.ctl("--user=root:secret", "auth", "enable")
                    token = log_in(servers, caller)
    return found


def main() -> int:
    current = support.argument_parser(__doc__).parse_args().current
    recorded = recording.read("routes")
    requests = list({(listener, method, path) for listener, _, method, path in map(str.split, recorded)})
    return differences.judge(differences.between(recorded, answers(current, requests)), accepted.ROUTES)


if __name__ == "__main__":
    sys.exit(main())
