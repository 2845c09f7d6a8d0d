#!/usr/bin/env tests/python
"""The proxy before members that are slow, that fail, or that have enough to do.

    balancing_test.py [--proxy PROGRAM] [TEST]
"""

import concurrent.futures
import json
import threading
import time

import grpc

from tests.e2e import support
from tests.e2e.support import Case, total
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import wait_for

READERS = 4
STATUS = "/etcdserverpb.Maintenance/Status"


class Front(grpc.GenericRpcHandler):
    """Stands before a member, passes unary calls on, and has the faults that the test gives it. The member's probes are
    answered well throughout, as those of a member with a sick disk would be."""

    def __init__(self, member):
        self.delay_s = 0.0
        self.fails = False
        self.open = threading.Event()  # calls wait for it
        self.open.set()
        self.member = etcd_grpc.Client(member.endpoint)
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), handlers=[self],
                                  options=[("grpc.so_reuseport", 0)])
        self.endpoint = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def service(self, details):
        return grpc.unary_unary_rpc_method_handler(lambda request, context: self.answer(details.method, request, context))

    def answer(self, method, request, context):
        if method != STATUS:
            self.open.wait(support.CALL_TIMEOUT_S)
            time.sleep(self.delay_s)
            if self.fails:
                context.abort(grpc.StatusCode.UNAVAILABLE, "its disk is gone")
        return self.member.channel.unary_unary(method)(request, timeout=support.CALL_TIMEOUT_S)

    def close(self):
        self.open.set()
        self.server.stop(0).wait()
        self.member.close()


class Readers:
    """Clients that read in closed loops; each read must succeed."""

    def __init__(self, endpoint):
        self.reads = 0
        self.failed = []
        self.stopping = threading.Event()
        self.clients = [etcd_grpc.Client(endpoint) for _ in range(READERS)]
        self.threads = [threading.Thread(target=self.run, args=(client,), daemon=True) for client in self.clients]

    def run(self, client):
        while not self.stopping.is_set():
            try:
                client.range("k")
            except grpc.RpcError as error:
                self.failed.append(f"{error.code().name} {error.details()}")
            self.reads += 1  # one more or less does not matter

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *unused):
        self.stopping.set()
        for thread, client in zip(self.threads, self.clients):
            thread.join(2 * support.CALL_TIMEOUT_S)
            client.close()


class Balancing(Case):
    def setUp(self):
        super().setUp()
        try:
            members = cluster.EtcdCluster(3, self.scratch(), kind=cluster.OURS).start()
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        self.addCleanup(members.stop)
        self.daemons += members.members
        self.fronts = [Front(member) for member in members.members]
        for front in self.fronts:
            self.addCleanup(front.close)

    def proxied(self, *flags):
        # Each read is to be a member's.
        proxy = self.proxy([front.endpoint for front in self.fronts], "--threads=1", "--health-check-interval=500ms",
                           "--mirror-by-use=false", *flags)
        wait_for(lambda: total(support.metrics(proxy.port), "gatehouse_proxy_upstream_healthy") == 3, "three members", 20)
        return proxy

    def seen(self, proxy, front):
        """What the proxy tells of a member."""
        page = json.loads(cluster.http_get(proxy.port, "/debug/upstreams")[1])
        return next(item for item in page["items"] if item["endpoint"] == front.endpoint)

    def parts(self, proxy, readers, reads=300):
        """The part of the next reads that each member gets."""
        def calls():
            samples = support.metrics(proxy.port)
            return [total(samples, "gatehouse_proxy_upstream_requests_total", endpoint=f.endpoint) for f in self.fronts]
        before, begin = calls(), readers.reads
        wait_for(lambda: readers.reads >= begin + reads, "some reads")
        got = [after - b for after, b in zip(calls(), before)]
        return [each / sum(got) for each in got]

    def test_a_slow_and_a_failing_member(self):
        proxy = self.proxied("--slow-start-window=1s")
        _, slow, failing = self.fronts
        ejections = lambda: total(support.metrics(proxy.port), "gatehouse_proxy_endpoint_ejections_total",  # noqa: E731
                                  endpoint=failing.endpoint)
        with Readers(proxy.endpoint) as readers:
            self.parts(proxy, readers)
            slow.delay_s = 1.0
            failing.fails = True
            wait_for(lambda: self.seen(proxy, failing)["ejected"], "the failing member to be left out")
            self.assertGreaterEqual(ejections(), 1)
            self.assert_logs(proxy, "member fails its calls, the next go to others")
            wait_for(lambda: self.parts(proxy, readers)[1] < 0.1, "the slow member to get few calls")

            slow.delay_s = 0
            failing.fails = False
            wait_for(lambda: min(self.parts(proxy, readers)) > 0.15, "all members to have their share again")
        self.assertEqual(readers.failed, [])

    def test_members_that_have_enough_to_do(self):
        proxy = self.proxied("--max-requests-per-member=2")
        client = etcd_grpc.Client(proxy.endpoint)
        self.addCleanup(client.close)
        client.put("k", "v")
        for front in self.fronts:
            front.open.clear()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            held = [pool.submit(client.value, "k") for _ in range(6)]
            wait_for(lambda: [self.seen(proxy, front)["calls"] for front in self.fronts] == [2, 2, 2], "two calls at each")
            with self.assertRaises(grpc.RpcError) as refused:
                client.range("k")
            self.assertEqual(refused.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            self.assertIn("--max-requests-per-member", refused.exception.details())
            self.assertEqual(total(support.metrics(proxy.port), "gatehouse_proxy_upstream_requests_refused_total"), 1)
            others = [pool.submit(support.put, proxy.port, "other", "v"), pool.submit(cluster.http_get, proxy.port, "/health")]
            wait_for(lambda: sum(self.seen(proxy, front)["calls"] for front in self.fronts) == 8, "a light client and a health check")
            for front in self.fronts:
                front.open.set()
            self.assertEqual([answer.result()[0] for answer in others], [200, 200])
            self.assertEqual([answer.result() for answer in held], [b"v"] * 6)
        self.assertEqual(client.value("k"), b"v")


if __name__ == "__main__":
    support.main()
