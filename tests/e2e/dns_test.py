#!/usr/bin/env tests/python
"""--dns-addr: services found by DNS, asked for by c-ares.    dns_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import json
import os
import random
import socket
import time

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, seeds
from tests.lib.cluster import wait_for
from tests.lib.dns_message import ask, question
from tests.lib.etcd_rest import b64, try_post

QUERY = os.environ.get("GATEHOUSE_DNS_QUERY", cluster.ROOT / "build/release/tests/dns_query")
NOERROR, SERVFAIL, REFUSED = 0, 2, 5
PTR = 12


def port_of(endpoint):
    return int(endpoint.rsplit(":", 1)[1])


class Dns(Case):
    @classmethod
    def setUpClass(cls):
        cls.members = cluster.EtcdCluster(1, support.WORK / "members", kind=cluster.OURS)
        cls.addClassCleanup(cls.members.stop)
        cls.members.start()
        cls.shared_daemons = cls.members.members

    def setUp(self):
        super().setUp()
        self.member = port_of(self.members.endpoints[0])
        try_post(self.member, "/v3/kv/deleterange", {"key": b64("\0"), "range_end": b64("\0")})

    def serving(self, *flags):
        """A proxy that answers DNS at self.server."""
        self.server = f"127.0.0.1:{cluster.free_port()}"
        proxy = self.proxy(self.members.endpoints, f"--dns-addr={self.server}", "--dns-zones=cluster.local", *flags)
        wait_for(lambda: self.rcode("cluster.local") == NOERROR, "the mirror of the keys")
        return proxy

    def register(self, name, at=None, lease=0, **service):
        """As a service does, at a member or another port."""
        key = "/skydns/" + "/".join(reversed(name.split(".")))
        status, answer = try_post(at or self.member, "/v3/kv/put",
                                  {"key": b64(key), "value": b64(json.dumps(service)), "lease": str(lease)})
        self.assertEqual(status, 200, answer)

    def grant(self, ttl_s):
        status, answer = try_post(self.member, "/v3/lease/grant", {"TTL": str(ttl_s)})
        self.assertEqual(status, 200, answer)
        return answer["ID"]

    def query(self, name, kind="A", *how):
        """c-ares's word for the outcome, and the records."""
        code, out, err = cluster.command(QUERY, self.server, name, kind, *how)
        self.assertEqual(code, 0, err)
        outcome, *records = out.splitlines()
        return outcome, sorted(records)

    def raw(self, message, timeout_s=10.0):
        return ask(port_of(self.server), message, timeout_s)

    def rcode(self, name):
        return self.raw(question(name))[3] & 15

    def test_services_are_found(self):
        self.register("x1.db.cluster.local", host="10.0.0.1", port=8080, ttl=60)
        self.register("x2.db.cluster.local", host="10.0.0.2", port=8081, ttl=60)
        self.register("x3.db.cluster.local", host="fd00::3", port=8082, text="third", ttl=60)
        self.serving()
        for how in ((), ("tcp",)):
            self.assertEqual(self.query("db.cluster.local", "A", *how), ("Successful completion", ["10.0.0.1 60", "10.0.0.2 60"]))
            self.assertEqual(self.query("x3.db.cluster.local", "AAAA", *how), ("Successful completion", ["fd00::3 60"]))
            self.assertEqual(self.query("db.cluster.local", "TXT", *how), ("Successful completion", ["third"]))
            self.assertEqual(self.query("db.cluster.local", "SRV", *how), ("Successful completion", [
                f"10 33 {8079 + i} x{i}.db.cluster.local" for i in (1, 2, 3)]))
            self.assertEqual(self.query("web.cluster.local", "A", *how), ("Domain name not found", []))
            self.assertEqual(self.query("x1.db.cluster.local", "AAAA", *how), ("DNS server returned answer with no data", []))
            self.assertEqual(self.query("example.com", "A", *how), ("DNS server refused query", []))

    def test_a_write_is_told_by_the_members(self):
        proxy = self.serving()
        reloads = support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_reloads_total")
        for i in range(20):
            self.register("x1.db.cluster.local", host=f"10.0.1.{i}")
            wait_for(lambda: self.query("db.cluster.local")[1] == [f"10.0.1.{i} 300"], "the write", 10)
        samples = support.metrics(proxy.port)
        self.assertEqual(support.total(samples, "gatehouse_proxy_cache_reloads_total"), reloads)
        self.assertGreaterEqual(support.total(samples, "gatehouse_proxy_dns_requests_total", type="A", rcode="NOERROR"), 20)

    def test_nobody_remembers_a_service_beyond_its_lease(self):
        self.serving()
        self.register("x1.db.cluster.local", lease=self.grant(8), host="10.0.0.1", ttl=60)
        wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the service", 10)
        remembered_until = []
        told = set()
        while True:
            asked = time.monotonic()
            outcome, records = self.query("db.cluster.local")
            if outcome == "Domain name not found":
                break
            ttl_s = int(records[0].split()[1])
            told.add(ttl_s)
            remembered_until.append(asked + ttl_s)
        self.assertLessEqual(max(remembered_until), time.monotonic())
        self.assertGreater(max(told), 0, "a member has told how long the lease lives")

    def test_a_lease_that_is_kept_alive_counts_anew(self):
        self.serving()
        self.register("x1.db.cluster.local", lease=self.grant(600), host="10.0.0.1", ttl=3600)
        ttl_s = lambda: int(self.query("db.cluster.local")[1][0].split()[1])
        wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the service", 10)
        self.assertIn(wait_for(ttl_s, "the TTL", 10), range(590, 601))

    def test_long_answers_come_by_tcp(self):
        for i in range(150):
            self.register(f"x{i}.db.cluster.local", host=f"10.0.2.{i}", port=80)
        self.serving()
        answer = self.raw(question("db.cluster.local"))
        self.assertLessEqual(len(answer), 512)
        self.assertTrue(answer[2] & 2, "truncated")
        self.assertEqual(self.query("db.cluster.local")[1], sorted(f"10.0.2.{i} 300" for i in range(150)))
        self.assertEqual(len(self.query("db.cluster.local", "SRV")[1]), 150)

    def register_many(self, count):
        for first in range(0, count, 100):
            puts = [{"request_put": {"key": b64(f"/skydns/local/cluster/db/x{i:05}"),
                                     "value": b64(f'{{"host":"10.0.{i // 250}.{i % 250}"}}')}}
                    for i in range(first, first + 100)]
            self.assertEqual(try_post(self.member, "/v3/kv/txn", {"success": puts})[0], 200)

    def test_every_instance_of_a_large_service_is_found(self):
        self.serving("--dns-zones=cluster.local,10.in-addr.arpa")
        self.register_many(11_000)
        self.register("z.db.cluster.local", host="10.9.9.9", tags=["canary"])
        wait_for(lambda: self.rcode("z.db.cluster.local") == NOERROR, "the last instance")
        self.assertEqual(self.query("canary._tag.db.cluster.local")[1], ["10.9.9.9 300"])
        self.assertIn(b"\1z\2db", self.raw(question("9.9.9.10.in-addr.arpa", PTR)))
        self.assertGreater(len({record for _ in range(5) for record in self.query("db.cluster.local", "A", "tcp")[1]}), 1000)

    def check_that_another_mirror_yields(self, flag, prefix):
        self.assertEqual(support.put(self.member, "/other/large", "v" * 950_000)[0], 200)
        proxy = self.serving(flag, "--mirror-max-bytes=1MiB")

        def serving(which):
            return support.total(support.metrics(proxy.port), "gatehouse_proxy_cache_serving", prefix=which)

        wait_for(lambda: serving(prefix), "the other mirror")
        self.register_many(2000)  # the history of these changes alone would exceed the limit
        wait_for(lambda: self.rcode("x01999.db.cluster.local") == NOERROR, "the last instance", 20)
        wait_for(lambda: not serving(prefix), "the other mirror to be dropped")
        self.assertEqual(serving("/skydns/"), 1)
        self.assertEqual(support.get(proxy.port, "/other/large")[1]["count"], "1")

    def test_another_mirror_yields_to_dns(self):
        self.check_that_another_mirror_yields("--mirror=/other/", "/other/")

    def test_a_mirror_of_all_keys_yields_to_dns(self):
        self.check_that_another_mirror_yields("--mirror=*", "")

    def test_names_come_from_the_disk_copy_of_a_wider_mirror(self):
        self.register("x1.db.cluster.local", host="10.0.0.1", port=80)
        flags = ["--mirror=*", f"--mirror-dir={self.scratch()}/copies"]
        first = self.proxy(self.members.endpoints, *flags)
        wait_for(lambda: support.total(support.metrics(first.port), "gatehouse_proxy_cache_serving"), "the mirror")
        first.stop()
        self.server = f"127.0.0.1:{cluster.free_port()}"
        second = self.proxy([first.endpoint], f"--dns-addr={self.server}", "--dns-zones=cluster.local", *flags)
        wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the copy")
        self.assertIn(b"10.0.0.1:80", cluster.http_get(second.port, "/services")[1])

    def test_garbage_harms_nobody(self):
        proxy = self.serving()
        self.register("x1.db.cluster.local", host="10.0.0.1")
        dice = random.Random(seeds.announce())
        good = question("db.cluster.local")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.connect(("127.0.0.1", port_of(self.server)))
            for _ in range(2000):
                junk = bytearray(good if dice.random() < 0.5 else dice.randbytes(dice.randrange(100)))
                for _ in range(dice.randrange(4)):
                    if junk:
                        junk[dice.randrange(len(junk))] = dice.randrange(256)
                client.send(junk)
            client.send(b"")
            client.send(dice.randbytes(60000))
        for junk in (b"\0", b"\xff\xff" + dice.randbytes(70000), b"\0\x05hello"):
            # It may be cut off while it talks.
            with contextlib.suppress(ConnectionError), support.connect(port_of(self.server)) as client:
                client.sendall(junk)
                client.shutdown(socket.SHUT_WR)
                support.read_all(client)
        wait_for(lambda: self.query("db.cluster.local")[1] == ["10.0.0.1 300"], "the service", 10)
        self.assertTrue(proxy.alive())
        self.assertGreater(support.total(support.metrics(proxy.port), "gatehouse_proxy_dns_dropped_total"), 0)

    def test_names_outlive_the_members(self):
        members = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS)
        self.addCleanup(members.stop)
        members.start()
        self.register("x1.db.cluster.local", port_of(members.endpoints[0]), host="10.0.0.1")
        servers = []
        for flag in ("--max-stale=0", "--max-stale=3s"):
            self.server = f"127.0.0.1:{cluster.free_port()}"
            self.proxy(members.endpoints, f"--dns-addr={self.server}", "--dns-zones=cluster.local", flag)
            wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the service")
            servers.append(self.server)
        members.members[0].kill()
        patient, strict = servers
        self.server = strict
        wait_for(lambda: self.rcode("db.cluster.local") == SERVFAIL, "--max-stale to pass")
        self.assertEqual(self.rcode("example.com"), REFUSED)
        self.server = patient
        self.assertEqual(self.query("db.cluster.local")[1], ["10.0.0.1 300"])
        members.members[0].start()
        self.server = strict
        wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the members to be back")

    def test_keys_are_those_of_the_namespace(self):
        proxy = self.serving("--namespace=/team/")
        self.register("x1.db.cluster.local", host="10.0.0.9")
        self.register("x1.db.cluster.local", at=proxy.port, host="10.0.0.1")
        wait_for(lambda: self.rcode("db.cluster.local") == NOERROR, "the service", 10)
        self.assertEqual(self.query("db.cluster.local")[1], ["10.0.0.1 300"])

    def test_an_address_that_is_taken_is_told(self):
        for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
            with socket.socket(socket.AF_INET, kind) as other:
                other.bind(("127.0.0.1", 0))
                if kind == socket.SOCK_STREAM:
                    other.listen()
                address = f"127.0.0.1:{other.getsockname()[1]}"
                proxy = self.daemon(support.PROXY, f"--listen-addr=127.0.0.1:{cluster.free_port()}",
                                    f"--dns-addr={address}", "--dns-zones=cluster.local")
                self.assertEqual(proxy.process.wait(20), 1)
                self.assertRegex(proxy.log(), f"listen (udp )?{address}: address already in use")


if __name__ == "__main__":
    support.main()
