#!/usr/bin/env tests/python
"""REST clients that give up while they wait: their calls end with their connections, at a member and at the proxy.
    gone_clients_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import json
import socket

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post
from tests.lib.relay import Relay

CLOSE_WAIT = "08"  # of /proc/net/tcp


def begin(port, path, body, method="POST"):
    """A request that is not waited for."""
    sock = support.connect(port)
    text = json.dumps(body) if body else ""
    sock.sendall(f"{method} {path} HTTP/1.1\r\nhost: x\r\ncontent-length: {len(text)}\r\n\r\n{text}".encode())
    return sock


def forgotten_sockets(port):
    """Connections to `port` whose client has gone, and that the server still has."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        rows = [line.split() for line in table][1:]
    return sum(row[1].endswith(f":{port:04X}") and row[3] == CLOSE_WAIT for row in rows)


class GoneClients(Case):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster.EtcdCluster(1, support.WORK / "ours", kind=cluster.OURS).start()
        cls.addClassCleanup(cls.cluster.stop)

    def ports(self):
        """Of a member, a proxy with mirrors and one without."""
        endpoints = self.cluster.endpoints
        proxies = [self.proxy(endpoints, "--mirror=*"), self.proxy(endpoints, "--mirror-by-use=false")]
        return {"member": int(endpoints[0].rpartition(":")[2]), "mirror": proxies[0].port, "proxy": proxies[1].port}

    def lease(self, port):
        return try_post(port, "/v3/lease/grant", {"TTL": 600})[1]["ID"]

    def queue(self, port, name):
        """The leases of those who hold or wait."""
        _, answer = try_post(port, "/v3/kv/range", {"key": b64(name + "/"), "range_end": b64(name + "0")})
        return sorted(pair["lease"] for pair in answer.get("kvs", []))

    def test_who_gives_up_a_place_does_not_keep_it(self):
        for server, port in self.ports().items():
            for path, fields in (("/v3/lock/lock", {}), ("/v3/election/campaign", {"value": b64("me")})):
                with self.subTest(server=server, path=path):
                    name = f"{server}{path}"
                    holder, gone = self.lease(port), self.lease(port)
                    status, _ = try_post(port, path, {"name": b64(name), "lease": holder, **fields})
                    self.assertEqual(status, 200)
                    with contextlib.closing(begin(port, path, {"name": b64(name), "lease": gone, **fields})):
                        wait_for(lambda port=port, name=name: len(self.queue(port, name)) == 2, "the second to wait")
                    wait_for(lambda port=port, name=name, holder=holder: self.queue(port, name) == [holder], "its place to be free", 10)

    def test_no_socket_is_kept_for_a_client_that_has_gone(self):
        watch = {"create_request": {"key": b64("nothing")}}
        for server, port in self.ports().items():
            for path, body in (("/v3/election/observe", {"name": b64("nobody")}), ("/v3/watch", watch)):
                with self.subTest(server=server, path=path):
                    for sock in [begin(port, path, body) for _ in range(30)]:
                        sock.close()
                    for sock in [begin(port, "/v3/watch?encoding=text&key=nothing", None, "GET") for _ in range(5)]:
                        sock.close()
                    wait_for(lambda port=port: forgotten_sockets(port) == 0, "all sockets to be closed", 10)

    def test_a_write_that_waits_in_the_proxy_is_never_sent(self):
        proxy = self.proxy(self.cluster.endpoints, "--threads=1")
        keys = {"key": b64("/gone/"), "range_end": b64("/gone0")}

        def waiting():
            return support.total(support.metrics(proxy.port), "gatehouse_proxy_queue_waiting_calls")

        self.assertEqual(try_post(proxy.port, "/v3/kv/range", {"key": b64("k")})[0], 200)
        with contextlib.ExitStack() as stack:
            self.cluster.members[0].pause()
            stack.callback(self.cluster.members[0].resume)
            clients = [begin(proxy.port, "/v3/kv/txn", {"success": [{"request_range": keys}, {"request_put": {"key": b64(f"/gone/{i}")}}]})
                       for i in range(200)]
            wait_for(lambda: waiting() > 150, "the writes to wait")
            for client in clients:
                client.close()
            wait_for(lambda: waiting() == 0, "the queue to be empty", 10)
        self.assertLess(int(try_post(proxy.port, "/v3/kv/range", keys)[1].get("count", 0)), 100)

    def test_a_later_step_does_not_wait_for_a_client_that_has_left(self):
        relay = self.enterContext(Relay(self.cluster.endpoints[0]))
        proxy = self.proxy([relay.endpoint], "--threads=1", "--enable-v2")
        self.assertEqual(cluster.http_get(proxy.port, "/v2/keys/steps/late")[0], 404)
        relay.request_delay_s = 0.3
        others = [self.enterContext(begin(proxy.port, f"/v2/keys/steps/k{i}?value=v", None, "PUT")) for i in range(200)]
        wait_for(lambda: support.total(support.metrics(proxy.port), "gatehouse_proxy_queue_waiting_calls") > 100, "the writes to wait")
        # Its lease is granted first, in another group.
        with begin(proxy.port, "/v2/keys/steps/late?value=v&ttl=60", None, "PUT") as late:
            late.shutdown(socket.SHUT_WR)
            self.assertEqual(support.read_all(late), b"")
        relay.request_delay_s = 0
        for other in others:
            self.assertIn(b" 201 ", other.recv(100))
        self.assertEqual(cluster.http_get(proxy.port, "/v2/keys/steps/late?quorum=true")[0], 404)

    def test_who_has_only_said_all_is_answered(self):
        for server, port in self.ports().items():
            with self.subTest(server=server), begin(port, "/v3/kv/put", {"key": b64("k"), "value": b64("v")}) as sock:
                sock.shutdown(socket.SHUT_WR)
                self.assertIn(b"200 OK", support.read_all(sock))


if __name__ == "__main__":
    support.main()
