#!/usr/bin/env tests/python
"""Limits of each client of a proxy.    client_limits_test.py [--proxy PROGRAM] [TEST]"""

import http.client

import grpc

from tests.e2e import support
from tests.e2e.support import Case, connect, read_all, total
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for


class ClientLimits(Case):
    @classmethod
    def setUpClass(cls):
        cls.etcd = cluster.EtcdCluster(1, support.WORK / "etcd").start()
        cls.addClassCleanup(cls.etcd.stop)

    def limited(self, *flags):
        proxy = self.proxy(self.etcd.endpoints, f"--metrics-addr=http://127.0.0.1:{(port := cluster.free_port())}", *flags)
        proxy.refused = lambda what: total(support.metrics(port), f"gatehouse_proxy_client_{what}_refused_total")
        return proxy

    def test_connections(self):
        proxy = self.limited("--max-connections-per-client=3")
        held = [connect(proxy.port) for _ in range(3)]
        for sock in held:  # the fourth is not one of those that come and go at the start
            sock.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
            wait_for(lambda s=sock: s.recv(1000), "an answer")
        refused = proxy.refused("connections")
        with connect(proxy.port) as fourth:
            try:
                fourth.sendall(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
                self.assertEqual(read_all(fourth), b"")
            except ConnectionError:
                pass
        self.assertEqual(proxy.refused("connections"), refused + 1)
        self.assert_logs(proxy, "too many connections of one client; closing new ones")
        held.pop().close()
        wait_for(lambda: support.curl(f"http://127.0.0.1:{proxy.port}/livez")[1] == "1.1 200", "room for another")
        for sock in held:
            sock.close()

    def test_requests(self):
        proxy = self.limited("--max-requests-per-second-per-client=20")
        client = etcd_grpc.Client(proxy.endpoint)
        self.addCleanup(client.close)
        served, error = 0, None
        while error is None and served < 200:
            try:
                client.range("k")
                served += 1
            except grpc.RpcError as failed:
                error = failed
        self.assertEqual(error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
        self.assertIn("too many requests of this client", error.details())
        self.assertGreaterEqual(served, 15)  # the proxy's start may have taken some of the 20
        rest = http.client.HTTPConnection("127.0.0.1", proxy.port)
        self.addCleanup(rest.close)
        for _ in range(200):  # on one connection they are faster than the limit grows
            rest.request("POST", "/v3/kv/range", '{"key":"aw=="}')
            answer = rest.getresponse()
            answer.read()
            if answer.status == 429:
                break
        self.assertEqual((answer.status, answer.headers["Retry-After"]), (429, "1"))
        self.assertEqual(support.curl(f"http://127.0.0.1:{proxy.port}/livez")[1], "1.1 200")
        self.assertGreaterEqual(proxy.refused("requests"), 2)
        wait_for(lambda: support.put(proxy.port, "k", "v")[0] == 200, "the next second")


if __name__ == "__main__":
    support.main()
