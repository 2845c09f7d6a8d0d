"""Draws requests whose framing is right and whose headers, paths, parameters and messages are odd."""

import base64
import gzip
import json
import random
import re
import struct
import subprocess
import urllib.parse
from dataclasses import dataclass
from typing import Any

from google.protobuf import descriptor_pb2  # type: ignore[import-untyped]

from tests.e2e import h2, support
from tests.lib import cluster, etcd_grpc, websocket

Field = descriptor_pb2.FieldDescriptorProto
Headers = list[tuple[str, str]]

# These would have a member dial what was drawn, or rightly change how it answers all that follows.
SPARED = {"MemberAdd", "MemberUpdate", "Alarm", "AuthDisable"}
NUMBERS = [0, 1, 1, 2, 3, 5, 60, 1000, -1, -2, 2**31 - 1, 2**31, 2**32, 9 * 10**9, 2**62, 2**63 - 1, -2**63]
KEYS = [b"", b"\0", b"\xff", b"\xff\xff", b"a", b"b", b"/m/", b"/m/a", b"/m/a", b"/m/b", b"/m0", b"/m/" + b"k" * 300,
        b"/skydns/local/a", b"/skydns/local/a/b", b"/skydns/local//", b"/v2.act", b"/v2/", b"/v2/a", b"/v2/a/", b"/v2/a/b"]
VALUES = [b"", b"v", b"\xff\0", b"v" * 3000, b"{", b"expire /a", b'{"host":"a.local"}', b'{"host":"127.0.0.1","port":-1}',
          b'{"host":"::1","ttl":1e99,"targetstrip":99,"weight":0}']
TEXTS = ["", "a", "b", "true", "true", "false", "text", "%", "%%", "%00", ",", ";", "=", '"', "*", "..", "/", "\u00e9",
         "a" * 300, "1s", "-1s", "9999999999h", "1e99", "9" * 30, *map(str, NUMBERS)]
TRACE = "00-" + "1" * 32 + "-" + "2" * 16 + "-01"
HEADERS = {
    "accept": ["text/event-stream", "application/json+pretty", "application/openmetrics-text"],
    "accept-encoding": ["gzip", "gzip;q=0"], "authorization": ["Bearer ", "Basic YTpi", "a.1", "e30.e30.e30"],
    "client-api-version": ["3.5"], "connection": ["close", "upgrade"], "content-encoding": ["gzip"],
    "content-type": ["application/grpc+proto", "application/grpc", "application/json"], "cookie": ["token=", "token=a.1"],
    "expect": ["100-continue"], "forwarded": ["for=a"], "grpc-accept-encoding": ["gzip"], "grpc-encoding": ["gzip"],
    "grpc-timeout": ["1n", "1m", "0S", "99999999H"], "hasleader": ["true"], "last-event-id": ["1"],
    "origin": ["http://localhost", "http://[", "null"], "sec-websocket-protocol": ["Bearer, a", "Bearer,"],
    "token": ["a.1", f"a.{2**64 - 1}", "e30.e30.e30"], "traceparent": [TRACE, TRACE[:-1]], "upgrade": ["websocket", "h2c"],
    "x-bin": ["AQ,AQ"], "x-forwarded-for": ["::1"],
}
PARAMETERS = ["dir", "encoding", "exclude", "instance", "key", "key", "noValueOnSuccess", "prefix", "prev_kv", "prevExist",
              "prevIndex", "prevValue", "progress_notify", "quorum", "range_end", "recursive", "refresh", "serializable",
              "sorted", "start_revision", "stream", "timeout", "ttl", "value", "verbose", "wait", "waitIndex"]
PAGES = ["/", "/health", "/livez", "/readyz", "/version", "/metrics", "/proxy/health", "/proxy/metrics", "/ui", "/ui/members",
         "/debug/", "/debug/vars", "/debug/services", "/debug/watchers", "/debug/mirrors", "/debug/connections",
         "/debug/peers", "/debug/queues", "/debug/upstreams", "/services",
         "/local/services/a", "/local/services/a/drain", "/v2/machines", "/v2/stats/self", "/v2/members/leader",
         *["/v3/watch", "/v2/keys", "/v2/keys/a", "/v2/keys/a/b"] * 5]


def header_names() -> list[str]:
    """All that looks like the name of a header in the code that reads them, so that a new one is tried without a word here."""
    rooms = ("rpc", "http", "gateway", "transcode", "web", "websocket")
    code = "".join(file.read_text() for room in rooms for file in (cluster.ROOT / "common" / room).glob("*.cc"))
    return sorted({*re.findall(r'"([a-z]+(?:-[a-z]+)+)"', code), *HEADERS})


@dataclass
class Rpc:
    path: str
    rest_path: str
    request: str  # the name of its type
    streams: bool


class OddRequests:
    """Each request is all that a new connection says, in pieces between which time may pass."""

    def __init__(self, source: random.Random, token: str = "") -> None:
        self.random = source
        self.token = token
        self.revision = 1  # numbers near it are drawn, too
        self.header_names = header_names()
        self.types: dict[str, Any] = {}
        self.rpcs: list[Rpc] = []
        table = (cluster.ROOT / "etcd/rpcs.cc").read_text()
        rest_paths = dict(re.findall(r'"(/[\w.]+/\w+)"[^"]*\.rest_path = "([^"]+)"', table))
        described = support.WORK / "descriptors"
        protos = sorted(f"proto/{file.name}" for file in (cluster.ROOT / "proto").glob("*.proto"))
        subprocess.run(["protoc", f"--descriptor_set_out={described}", *protos], cwd=cluster.ROOT, check=True)
        for file in descriptor_pb2.FileDescriptorSet.FromString(described.read_bytes()).file:
            self.types |= {f".{file.package}.{each.name}": each for each in file.message_type}
            for service in file.service:
                weight = {"KV": 8, "Watch": 30, "Lease": 3}.get(service.name, 1)
                for method in service.method:
                    path = f"/{file.package}.{service.name}/{method.name}"
                    rpc = Rpc(path, "/v3" + rest_paths.get(path, "/"), method.input_type, method.client_streaming)
                    self.rpcs += [] if method.name in SPARED else [rpc] * weight

    def draw(self) -> list[bytes]:
        return self.random.choice([self._grpc, self._grpc, self._grpc, self._rest, self._page, self._page, self._websocket])()

    def _one_in(self, count: int) -> bool:
        return self.random.randrange(count) == 0

    def _value(self, field: Any, depth: int) -> tuple[bytes | str | int, Any]:
        if field.type == Field.TYPE_MESSAGE:
            return self._message(field.type_name, depth + 1)
        if field.type == Field.TYPE_BYTES:
            data = self.random.choice(VALUES if field.name == "value" else KEYS)
            return data, base64.b64encode(data).decode()
        choices: dict[int, list[Any]] = {Field.TYPE_STRING: TEXTS[:4] * 9 + TEXTS, Field.TYPE_BOOL: [True],
                                         Field.TYPE_ENUM: [0, 1, 1, 2, 2, 3, 4, 99, -1]}
        value = self.random.choice(choices.get(field.type, [*NUMBERS, *range(self.revision - 5, self.revision + 5)]))
        return value, value

    def _message(self, name: str, depth: int = 0) -> tuple[bytes, dict[str, Any]]:
        """As protobuf and as JSON."""
        wire, document = b"", {}
        for field in self.types[name].field if depth < 6 else ():
            needed = field.name in ("key", "name", "value", "create_request", "success")
            if self._one_in(4) == needed:
                continue
            repeated = field.label == Field.LABEL_REPEATED
            values = [self._value(field, depth) for _ in range(self.random.randint(1, 3) if repeated or self._one_in(20) else 1)]
            wire += etcd_grpc.message(**{f"f{field.number}": [value for value, _ in values]})
            document[field.name] = [value for _, value in values] if repeated else values[0][1]
        if self._one_in(30):  # a field of the wrong wire type, or an unknown one
            wire += etcd_grpc.message(**{f"f{self.random.randint(1, 15)}": self.random.choice([1, b"", b"\xff"])})
        return wire, document

    def _messages(self, rpc: Rpc) -> list[tuple[bytes, dict[str, Any]]]:
        return [self._message(rpc.request) for _ in range(self.random.randrange(8) if rpc.streams or self._one_in(30) else 1)]

    def _headers(self, *given: tuple[str, str]) -> Headers:
        headers = list(given)
        while self._one_in(2):
            name = self.random.choice(self.header_names if self._one_in(2) else list(HEADERS))
            value = self.random.choice(TEXTS if self._one_in(3) else HEADERS.get(name, TEXTS))
            headers.append(("grpc-metadata-" + name if self._one_in(8) else name, value))
        if self.token and not self._one_in(4):
            headers.append(("authorization", self.token))
        return headers

    def _form(self) -> str:
        pairs = [(self.random.choice(PARAMETERS), "true" if self._one_in(3) else self.random.choice(TEXTS))
                 for _ in range(self.random.randrange(4))]
        return urllib.parse.urlencode(pairs, safe="%")

    def _http2(self, method: str, path: str, headers: Headers, body: list[bytes]) -> list[bytes]:
        window = struct.pack(">HI", 4, self.random.randrange(20)) if self._one_in(10) else b""
        head = h2.PREFACE + h2.frame(h2.SETTINGS, payload=window) + h2.request(1, method, path, headers, end=False)
        frames = [h2.frame(h2.DATA, 0, 1, part[at:at + 16384]) for part in body for at in range(0, len(part), 16384)]
        end = h2.frame(h2.DATA, h2.END_STREAM, 1)
        reset = h2.frame(h2.RST_STREAM, 0, 1, struct.pack(">I", 8))
        trailers = h2.frame(h2.HEADERS, h2.END_HEADERS | h2.END_STREAM, 1, h2.header_block(self._headers()))
        return [head, *frames, *self.random.choice([[end]] * 8 + [[], [reset], [end, reset], [trailers]])]

    def _http1_head(self, method: str, path: str, headers: Headers) -> bytes:
        lines = [f"{method} {path} HTTP/1.{0 if self._one_in(10) else 1}", "host: localhost", *map(": ".join, headers)]
        return "\r\n".join([*lines, "", ""]).encode()

    def _http(self, method: str, path: str, headers: Headers, body: list[bytes]) -> list[bytes]:
        if self._one_in(3):
            return self._http2(method, path, headers, body)
        if self._one_in(3):
            chunks = [b"%x\r\n%s\r\n" % (len(part), part) for part in [*filter(None, body), b""]]
            return [self._http1_head(method, path, [*headers, ("transfer-encoding", "chunked")]), *chunks]
        request = [self._http1_head(method, path, [*headers, ("content-length", str(sum(map(len, body))))]), *body]
        return request * self.random.randint(1, 2)

    def _grpc(self) -> list[bytes]:
        rpc = self.random.choice(self.rpcs)
        headers = self._headers(("content-type", "application/grpc"))
        compressed = ("grpc-encoding", "gzip") in headers
        messages = [gzip.compress(wire, mtime=0) if compressed else wire for wire, _ in self._messages(rpc)]
        return self._http2("POST", rpc.path, headers, [struct.pack(">BI", compressed, len(each)) + each for each in messages])

    def _rest(self) -> list[bytes]:
        rpc = self.random.choice(self.rpcs)
        query = self.random.choice(["", "", "?encoding=text", "?" + self._form()])
        body = [json.dumps(document).encode() for _, document in self._messages(rpc)]
        return self._http("POST", rpc.rest_path + query, self._headers(), body)

    def _websocket(self) -> list[bytes]:
        rpc = self.random.choice(self.rpcs)
        headers = self._headers(("connection", "upgrade"), ("upgrade", "websocket"), ("sec-websocket-version", "13"),
                                ("sec-websocket-key", "A" * 22 + "=="))
        frames = [websocket.frame(websocket.TEXT, json.dumps(document).encode()) for _, document in self._messages(rpc)]
        frames.insert(self.random.randint(0, len(frames) + 3), websocket.frame(self.random.choice([0, 2, 8, 9, 9, 10]), b""))
        return [self._http1_head("GET", rpc.rest_path, headers), *frames]

    def _page(self) -> list[bytes]:
        method = self.random.choice(["GET"] * 5 + ["PUT", "PUT", "POST", "DELETE", "HEAD", "OPTIONS"])
        path = self.random.choice(PAGES) + ("/" + self.random.choice(TEXTS) if self._one_in(5) else "")
        query = ("key=/m/a&" if self._one_in(2) else "") + self._form()
        headers = self._headers(("content-type", "application/x-www-form-urlencoded"))
        return self._http(method, f"{path}?{query}", headers, [self._form().encode()] if self._one_in(3) else [])
