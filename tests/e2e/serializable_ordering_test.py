#!/usr/bin/env tests/python
"""--experimental-serializable-ordering: what a client reads never goes back in time, though one of the members that answer
is cut off from the others and knows nothing new. Etcd's proxy takes the flag, and shows the past all the same.
"""

import sys

import grpc

from tests.lib import cluster, etcd_grpc, mirrors, network
from tests.lib.etcd_rest import try_post
from tests.lib.relay import Relay

try:
    network.enter()
except cluster.NotHere as missing:
    print(f"skipped: {missing}")
    sys.exit(cluster.SKIPPED)

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib.cluster import wait_for
from tests.lib.etcd_grpc import message

FLAG = "--experimental-serializable-ordering"
READS = 30


class Ordering(Case):
    def setUp(self):
        super().setUp()
        try:
            binary, self.etcd = cluster.server_binary(cluster.ETCD_37), cluster.oracle_go_bin() / "etcd"
        except cluster.NotHere as missing:
            self.skipTest(str(missing))
        self.net = self.enterContext(network.Network(3))
        self.members = [network.Member(binary, self.net, i, self.scratch()) for i in (1, 2, 3)]
        for member in self.members:
            self.keep(member)
            member.spawn()
        for member in self.members:
            wait_for(member.healthy, f"{member.name} to be healthy")
        leader = wait_for(lambda: next((member for member in self.members if member.leads()), None), "a leader")
        self.lonely, self.other = (member for member in self.members if member is not leader)
        self.leader = leader
        self.direct = {member.number: self.client(member.endpoint) for member in self.members}

    def through(self, command, *flags):
        proxy = cluster.Proxy([member.endpoint for member in self.members], command, self.scratch(), flags)
        self.keep(proxy)
        return proxy.start()

    def client(self, endpoint):
        client = etcd_grpc.Client(endpoint)
        self.addCleanup(client.close)
        return client

    def value_at(self, member):
        return self.direct[member.number].value("k", serializable=True)

    def isolate(self):
        """One member has the value "old" and the others "new", from now on."""
        leader = self.direct[self.leader.number]
        leader.put("k", "old")
        wait_for(lambda: all(self.value_at(member) == b"old" for member in self.members), "all members to have it")
        for i in self.net.others(self.lonely.number):
            self.net.drop(i, self.lonely.number)
            self.net.drop(self.lonely.number, i)
        leader.put("k", "new")
        wait_for(lambda: self.value_at(self.other) == b"new", "the other one to have it")
        self.assertEqual(self.value_at(self.lonely), b"old")

    @staticmethod
    def read(client, i):
        return client.range("k", serializable=True, limit=i + 1)  # each another request: no cache answers it

    @staticmethod
    def read_in_transaction(client, i):
        return client.call(etcd_grpc.TXN, message(f2=message(f1=message(f1="k", f3=i + 1, f7=True))))

    def goes_back(self, proxy, read):
        client = self.client(proxy.endpoint)
        revisions = [read(client, i).revision for i in range(READS)]
        return revisions != sorted(revisions)

    def test_reads_never_go_back(self):
        # Our proxy would soon find out that a member has no leader, and leave it out.
        flags = ["--balancer=round_robin", "--health-check-interval=10m", "--mirror-by-use=false"]
        ordered, plain, etcd = (self.through(support.PROXY, FLAG, *flags), self.through(support.PROXY, *flags),
                                self.through(self.etcd, FLAG))
        for proxy in (ordered, plain, etcd):
            self.client(proxy.endpoint).range("k")  # it has its connections
        self.isolate()
        self.assertTrue(self.goes_back(plain, self.read), "nobody asks the lonely one: the test shows nothing")
        for read in (self.read, self.read_in_transaction):
            self.assertFalse(self.goes_back(ordered, read))
            self.assertTrue(self.goes_back(etcd, read), "etcd's proxy is right here")
        self.assertGreater(support.total(support.metrics(ordered.port), "gatehouse_proxy_reads_put_in_order_total"), 0)

        with self.subTest("by REST, with a connection for each"):
            body = {"key": "k", "serializable": True}
            values = [try_post(ordered.port, "/v3/kv/range?encoding=text", body)[1]["kvs"][0]["value"]
                      for _ in range(READS)]
            self.assertEqual(values, sorted(values, reverse=True))

        with self.subTest("with nobody left who knows, no answer rather than an old one"):
            client = self.client(ordered.endpoint)
            wait_for(lambda: self.read(client, 0).kvs[0].value == b"new", "the new value")
            self.leader.kill()
            self.other.kill()
            for i in range(3):
                with self.assertRaises(grpc.RpcError):
                    client.range("k", serializable=True, limit=i + 1, timeout_s=1)
        self.assertEqual(self.value_at(self.lonely), b"old")

    def test_an_automatic_mirror_of_a_lagging_member_does_not_go_back(self):
        """With otherwise default flags. The mirror is loaded while the proxy reaches only the member that is then cut off."""
        slow, *relays = [self.enterContext(Relay(member.endpoint)) for member in (self.lonely, self.leader, self.other)]
        for relay in relays:
            relay.cut()
        proxy = self.proxy([relay.endpoint for relay in (slow, *relays)], FLAG)
        client, revisions = self.client(proxy.endpoint), []
        mirrors.attract(client, "k")
        for relay in relays:
            relay.mend()
        slow.request_delay_s = 0.05  # the balancer then prefers the others, while the mirror stays where it is
        wait_for(lambda: self.read_in_transaction(client, 0).member_id != self.direct[self.lonely.number].range("k").member_id,
                 "the proxy to reach another member")
        self.isolate()
        newest = self.direct[self.leader.number].range("k").revision

        def reads_the_newest():
            # A member answers the transaction, and the mirror may answer the read.
            revisions.extend(read(client, 0).revision for read in (self.read_in_transaction, self.read))
            return newest in revisions

        wait_for(reads_the_newest, "the new value")
        self.assertEqual(revisions, sorted(revisions))
        self.assertEqual({client.value("k", serializable=True) for _ in range(READS)}, {b"new"})

        with self.subTest("the mirror catches up, and outlives the members that have the new value"):
            mirrors.attract(client, "k")
            self.leader.kill()
            self.other.kill()
            self.assertEqual({client.value("k", serializable=True) for _ in range(READS)}, {b"new"})
        self.assertEqual(self.value_at(self.lonely), b"old")


if __name__ == "__main__":
    support.main()
