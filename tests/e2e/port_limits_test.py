#!/usr/bin/env tests/python
"""Input that is within the protocols' grammar but beyond any client's needs, at a member and at a proxy."""

import contextlib
import http.client
import select
import struct

import grpc

from tests.e2e import h2, support
from tests.e2e.auth_support import AuthCase
from tests.lib import cluster, websocket
from tests.lib.etcd_grpc import WATCH, message

LOCK, UNLOCK = "/v3lockpb.Lock/Lock", "/v3lockpb.Lock/Unlock"


class PortLimits(AuthCase):
    def setUp(self):
        super().setUp()
        self.member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), ["--enable-v2"], kind=cluster.OURS)).members[0]
        self.front = self.proxy([self.member.endpoint], "--enable-v2", "--threads=1", "--mirror-by-use=false")
        self.ports = [int(server.endpoint.rpartition(":")[2]) for server in (self.member, self.front)]

    def status_of(self, port, head, filler=b""):
        """Sends `head`, and then `filler` until the server answers, up to a megabyte."""
        with support.connect(port) as sock:
            with contextlib.suppress(ConnectionError):
                sock.sendall(head)
                for _ in range(256):
                    if filler and not select.select([sock], [], [], 0)[0]:
                        sock.sendall(filler * (4096 // len(filler)))
            response = http.client.HTTPResponse(sock)
            response.begin()
            return response.status

    def test_every_byte_of_a_request_counts(self):
        post = b"POST /v3/kv/put HTTP/1.1\r\nHost: test\r\n"
        chunked = post + b"Transfer-Encoding: chunked\r\n\r\n"
        for port in self.ports:
            for head, filler, status in ((b"", b"\r\n", 431), (post + b"Name:", b" ", 431), (b"GET", b" ", 431),
                                         (chunked + b"1;a=", b"b", 400), (chunked, b"0", 400),
                                         (chunked, b"1;a=" + b"b" * 1000 + b"\r\n \r\n", 400), (chunked + b"0\r\nName:", b" ", 431)):
                with self.subTest(head=head, filler=filler[:8]):
                    self.assertEqual(self.status_of(port, head, filler), status)

    def test_headers_of_up_to_64_kib_are_accepted_and_forwarded(self):
        body = '{"key":"aw=="}'
        for port in self.ports:
            channel = self.enterContext(grpc.insecure_channel(f"127.0.0.1:{port}"))
            for size in 20_000, 64_000:
                for name, prefix in ("cookie", ""), ("authorization", ""), ("authorization", "Bearer "), ("grpc-metadata-x", ""):
                    value = prefix + "~" * size  # HPACK cannot shorten it
                    with self.subTest(port=port, size=size, name=name, prefix=prefix):
                        head = f"POST /v3/kv/put HTTP/1.1\r\nHost: test\r\n{name}: {value}\r\nContent-Length: {len(body)}\r\n\r\n"
                        self.assertEqual(self.status_of(port, (head + body).encode()), 200)
                        self.assertTrue(channel.unary_unary("/etcdserverpb.KV/Put")(message(f1="k"), 30, [(name, value)]))
            too_long = b"GET /livez HTTP/1.1\r\nHost: test\r\nCookie: " + b"a" * 65_536 + b"\r\n\r\n"
            self.assertEqual(self.status_of(port, too_long), 431)

    def test_a_body_in_chunks_of_one_byte_is_accepted(self):
        body = b'{"key":"aw==","value":"' + b"A" * 100_000 + b'"}'
        request = (b"POST /v3/kv/put HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n\r\n" +
                   b"".join(b"1\r\n%c\r\n" % byte for byte in body) + b"0\r\n\r\n")
        self.assertEqual([self.status_of(port, request) for port in self.ports], [200, 200])

    def test_a_declared_length_is_refused_before_the_body(self):
        for port in self.ports:
            for line, status in ((b"POST /v3/kv/put", 429), (b"PUT /v3/key?key=k", 413), (b"PUT /v2/keys/k", 400)):
                with self.subTest(line):
                    self.assertEqual(self.status_of(port, line + b" HTTP/1.1\r\nHost: test\r\nContent-Length: 9000000000\r\n\r\n"), status)

    def test_invalid_websocket_close_codes_are_protocol_errors(self):
        for port in self.ports:
            for code, answer in ((0, 1002), (999, 1002), (1005, 1002), (1015, 1002), (5000, 1002), (1000, 1000), (4999, 4999)):
                with websocket.WebSocket(port, "/v3/watch") as client:
                    client.send(struct.pack(">H", code), websocket.CLOSE)
                    opcode, payload = client.receive()
                    self.assertEqual((opcode, payload[:2]), (websocket.CLOSE, struct.pack(">H", answer)))

    def test_mass_cancellation_leaves_other_calls_alone(self):
        """Each round makes the proxy cancel thousands of young streams on the connection that its clients share."""
        holder, waiter = self.client(self.member.endpoint), self.client(self.front.endpoint)
        held = holder.call(LOCK, message(f1="lock", f2=holder.grant(600))).fields[2][0]
        waiting = waiter.channel.unary_unary(LOCK).future(message(f1="lock", f2=holder.grant(600)), 120)
        support.wait_for(lambda: holder.range("lock/", "lock0").count == 2, "the second client to wait")
        watch = waiter.watch()
        watch.create("k")
        limit = 'gatehouse_limits_reached_total{limit="frames"}'
        for _ in range(40):
            with support.connect(self.ports[1]) as sock:
                connection = h2.Connection(sock, struct.pack(">HI", 4, 1 << 20))
                connection.send(h2.frame(h2.WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
                create = message(f1=message(f1="other"))
                connection.send(b"".join(h2.grpc_request(2 * i + 1, WATCH, create, end=False) for i in range(2000)))
                for _ in range(2000):
                    self.assertIsNotNone(connection.read_until(h2.DATA))
            if support.metrics(self.member.health_port, "/metrics").get(limit):
                break
        waiter.put("k", "v")
        self.assertEqual(len(watch.events(1)), 1)
        holder.call(UNLOCK, message(f1=held))
        self.assertIn(b"lock/", waiting.result())


if __name__ == "__main__":
    support.main()
