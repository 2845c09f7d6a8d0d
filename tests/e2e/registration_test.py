#!/usr/bin/env tests/python
"""--resolver-prefix: proxies that are found in the cluster.    registration_test.py [--proxy PROGRAM] [TEST]"""

import base64
import json
import signal
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import ctl, try_ctl, wait_for

PREFIX = "/proxies"
TTL_S = 2


class Registration(Case):
    @classmethod
    def setUpClass(cls):
        cls.etcd = cluster.EtcdCluster(1, support.WORK / "members")
        cls.addClassCleanup(cls.etcd.stop)
        cls.etcd.start()
        cls.shared_daemons = cls.etcd.members
        cls.endpoint = cls.etcd.endpoints[0]

    def setUp(self):
        super().setUp()
        ctl(self.endpoint, "del", PREFIX, "--prefix")

    def records(self):
        """{key: value}, with the lease of each in self.leases."""
        answer = json.loads(ctl(self.endpoint, "get", PREFIX, "--prefix", "-w", "json"))
        found = {base64.b64decode(pair["key"]).decode(): pair for pair in answer.get("kvs", [])}
        self.leases = {key: pair.get("lease", 0) for key, pair in found.items()}
        return {key: base64.b64decode(pair["value"]).decode() for key, pair in found.items()}

    def registered(self, program=None, ttl_s=TTL_S):
        """A proxy, ours or another, that is registered."""
        port = cluster.free_port()
        proxy = self.daemon(*(program or [support.PROXY]), "grpc-proxy", "start", f"--endpoints={self.endpoint}",
                            f"--listen-addr=127.0.0.1:{port}", f"--advertise-client-url=127.0.0.1:{port}",
                            f"--resolver-prefix={PREFIX}", f"--resolver-ttl={ttl_s}")
        proxy.endpoint = f"127.0.0.1:{port}"
        proxy.key = f"{PREFIX}/{proxy.endpoint}"
        wait_for(lambda: proxy.check_alive() and proxy.key in self.records(), "the proxy to be registered")
        return proxy

    def stock(self):
        try:
            return [str(cluster.server_binary(cluster.ETCD_37))]
        except cluster.NotHere:
            return [str(cluster.server_binary(cluster.ETCD_34))]

    def test_the_record_is_etcds(self):
        ours, stock = self.registered(), self.registered(self.stock())
        records = self.records()
        self.assertEqual(records[ours.key].replace(ours.endpoint, "ADDRESS"),
                         records[stock.key].replace(stock.endpoint, "ADDRESS"))
        self.assertNotEqual(self.leases[ours.key], 0)

    def test_it_is_kept_and_comes_back(self):
        proxy = self.registered()
        first = self.leases[proxy.key]
        until = time.monotonic() + 2.5 * TTL_S
        while time.monotonic() < until:
            self.assertIn(proxy.key, self.records())
            time.sleep(0.2)
        self.assertEqual(self.leases[proxy.key], first, "one lease, renewed")
        ctl(self.endpoint, "lease", "revoke", f"{first:x}")
        wait_for(lambda: proxy.key in self.records(), "the registration under another lease")
        self.assertNotEqual(self.leases[proxy.key], first)

    def test_members_that_are_away_are_waited_for(self):
        proxy = self.registered()
        member = self.etcd.members[0]
        member.kill()
        member.start()
        wait_for(lambda: proxy.key in self.records(), "the registration")
        ctl(self.endpoint, "lease", "revoke", f"{self.leases[proxy.key]:x}")
        wait_for(lambda: proxy.key in self.records(), "the registration under another lease")

    def test_member_list_tells_of_all(self):
        one, other = self.registered(), self.registered()
        told = lambda proxy: [member.get("clientURLs") for member in json.loads(
            try_ctl(proxy.endpoint, "member", "list", "-w", "json")[1])["members"]]
        both = [sorted([one.endpoint, other.endpoint])]
        for proxy in (one, other):
            wait_for(lambda: told(proxy) == both, "both in the member list")
        other.stop()
        wait_for(lambda: told(one) == [[one.endpoint]], "the one that is left")

    def test_sigterm_takes_it_back(self):
        proxy = self.registered(ttl_s=600)
        proxy.process.send_signal(signal.SIGTERM)
        self.assertEqual(proxy.process.wait(20), 0)
        self.assertEqual(self.records(), {})
        # The weakness of which this is the absence.
        stock = self.registered(self.stock(), ttl_s=600)
        stock.stop()
        self.assertIn(stock.key, self.records())

    def test_sigterm_does_not_wait_for_members_that_are_away(self):
        proxy = self.registered()
        member = self.etcd.members[0]
        member.kill()
        try:
            proxy.process.send_signal(signal.SIGTERM)
            self.assertEqual(proxy.process.wait(20), 0)
        finally:
            member.start()
        wait_for(lambda: self.records() == {}, "the lease to end")

    def test_flags_that_need_each_other(self):
        for flags, message in ((["--resolver-prefix=/x"], "invalid resolver-ttl 0"),
                               (["--resolver-ttl=5"], 'invalid resolver-prefix ""'),
                               (["--resolver-prefix=/x", "--resolver-ttl=5", "--advertise-client-url="],
                                'invalid advertise-client-url ""')):
            code, _, err = cluster.command(support.PROXY, "grpc-proxy", "start", *flags)
            self.assertEqual(code, 1)
            self.assertIn(message, err)


if __name__ == "__main__":
    support.main()
