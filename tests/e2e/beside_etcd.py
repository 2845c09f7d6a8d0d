"""One check through our proxy with --mirror, where it must hold, and through `etcd grpc-proxy start` of 3.7, where it must
not: what is said of etcd's is reproduced, not believed.

Importing it ends a program by "skipped" where there is no grpcio.
"""

import sys
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, relay
from tests.lib.cluster import wait_for
from tests.lib import etcd_grpc

SOON_S = 3.0  # for what must happen; what must not happen is given as long


def mirrored(port):
    samples = support.metrics(port)
    return support.total(samples, "gatehouse_proxy_cache_serving") > 0


class BesideEtcd(Case):
    def setUp(self):
        super().setUp()
        try:
            self.etcd = cluster.oracle_go_bin() / "etcd"
        except cluster.NotHere as missing:
            self.skipTest(str(missing))

    def both(self, check, members=1, flags=(), proxy_flags=(), our_flags=(), relayed=False):
        """`check(proxy, member)` returns what is wrong, or None. Each on a cluster of its own, `self.behind`, with the proxy
        on `self.port`, where it is `relayed` by way of `self.relay`."""
        for name, command in (("ours", support.PROXY), ("etcd", self.etcd)):
            with self.subTest(proxy=name):
                self.behind = cluster.EtcdCluster(members, self.scratch(), flags, kind=cluster.ETCD_37)
                self.behind.start()
                self.addCleanup(self.behind.stop)
                endpoints = self.behind.endpoints
                if relayed:
                    self.relay = self.enterContext(relay.Relay(endpoints[0]))
                    endpoints = [self.relay.endpoint]
                more = ["--mirror=*", *our_flags] if name == "ours" else []
                proxy = cluster.Proxy(endpoints, command, self.scratch(), [*proxy_flags, *more])
                self.keep(proxy)
                proxy.start()
                self.port = proxy.port
                if name == "ours":
                    wait_for(lambda: mirrored(proxy.port), "the mirror to serve")
                wrong = check(self.client(proxy.endpoint), self.client(self.behind.endpoints[0]))
                if name == "ours":
                    self.assertIsNone(wrong)
                else:
                    self.assertIsNotNone(wrong, "etcd's proxy is right here: this is no weakness of it")

    def client(self, endpoint, metadata=()):
        client = etcd_grpc.Client(endpoint, metadata)
        self.addCleanup(client.close)
        return client

    @staticmethod
    def until(condition, timeout_s=SOON_S):
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            if condition():
                return True
            time.sleep(0.02)
        return False
