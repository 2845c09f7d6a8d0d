"""Reads a given list of keys. gatehouse-bench repeats keys, and grpcio is too slow for a million."""

import socket
import struct
from collections.abc import Sequence

from tests.bench.proxy_setups import Server
from tests.e2e import h2
from tests.lib import etcd_grpc

IN_FLIGHT = 64
FIRST_DYNAMIC_INDEX = 62  # RFC 7541, section 2.3.3


def connect(server: Server) -> socket.socket:
    host, _, port = server.endpoint.rpartition(":")
    connection = socket.create_connection((host, int(port)), 60)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if not server.tls:
        return connection
    context = server.tls.client_context()
    context.set_alpn_protocols(["h2"])
    return context.wrap_socket(connection, server_hostname=host)


def read(server: Server, keys: Sequence[bytes], value: bytes) -> None:
    """Reads each key serializably on one connection. Raises RuntimeError unless each has that value."""
    fields = [(":method", "POST"), (":scheme", "https" if server.tls else "http"), (":path", etcd_grpc.RANGE),
              (":authority", server.endpoint), ("content-type", "application/grpc"), ("te", "trailers"), *server.metadata]
    # As with a real client, the first request adds the headers to HPACK's table and the others refer to it.
    literal = b"".join(b"\x40" + h2.header_block([field])[1:] for field in fields)
    indexed = bytes(0x80 | FIRST_DYNAMIC_INDEX + age for age in reversed(range(len(fields))))

    def request(stream: int, key: bytes) -> bytes:
        message = etcd_grpc.message(f1=key, f7=True)
        return (h2.frame(h2.HEADERS, h2.END_HEADERS, stream, literal if stream == 1 else indexed)
                + h2.frame(h2.DATA, h2.END_STREAM, stream, struct.pack(">BI", 0, len(message)) + message))

    with connect(server) as sock:
        connection = h2.Connection(sock)
        connection.read_until(h2.SETTINGS)
        control = h2.frame(h2.SETTINGS, h2.ACK)
        for first in range(0, len(keys), IN_FLIGHT):
            pending = {2 * number + 1: key for number, key in enumerate(keys[first:first + IN_FLIGHT], first)}
            bodies = dict.fromkeys(pending, b"")
            connection.send(control + b"".join(map(request, pending, pending.values())))
            while pending:
                frame = connection.read()
                if frame is None or frame[0] in (h2.RST_STREAM, h2.GOAWAY):
                    raise RuntimeError(f"{server.endpoint} ended a stream or the connection: {frame}")
                kind, flags, stream, payload = frame
                if kind == h2.DATA:
                    bodies[stream] += payload
                elif kind == h2.HEADERS and flags & h2.END_STREAM:
                    key = pending.pop(stream)
                    if key not in bodies[stream] or value not in bodies[stream]:
                        raise RuntimeError(f"the read of {key!r} returned {bodies[stream]!r} with the trailers {payload!r}")
            control = h2.frame(h2.WINDOW_UPDATE, payload=struct.pack(">I", sum(map(len, bodies.values()))))
