#!/usr/bin/env tests/python
"""--namespace: what is below a prefix, and nothing else.    namespace_test.py [--proxy PROGRAM] [TEST]

That all looks as without it is for the conformance sessions; here is what must not be seen or reached from within, and
where etcd's own proxy lets it.
"""


import base64

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import ctl, try_ctl, wait_for
from tests.lib.etcd_rest import b64, try_post

NAMESPACE = "/team/"


class Namespace(Case):
    @classmethod
    def setUpClass(cls):
        cls.etcd = cluster.EtcdCluster(1, support.WORK / "members")
        cls.addClassCleanup(cls.etcd.stop)
        cls.etcd.start()
        cls.shared_daemons = cls.etcd.members
        cls.member = cls.etcd.endpoints[0]

    def setUp(self):
        super().setUp()
        ctl(self.member, "del", "", "--prefix")
        for key in ("a", "/team", "/team0", "/zebra"):
            ctl(self.member, "put", key, "of others")

    def keys(self, endpoint):
        return [line for line in ctl(endpoint, "get", "", "--prefix", "--keys-only").split("\n") if line]

    def both(self):
        """With mirrors and without."""
        yield self.proxy([self.member], f"--namespace={NAMESPACE}")
        mirrored = self.proxy([self.member], f"--namespace={NAMESPACE}", "--mirror=*")
        wait_for(lambda: support.total(support.metrics(mirrored.port), "gatehouse_proxy_cache_serving") > 0, "the mirror")
        yield mirrored

    def test_only_what_is_below_is_there(self):
        for proxy in self.both():
            self.assertEqual(self.keys(proxy.endpoint), [])
            ctl(proxy.endpoint, "put", "a", "own")
            ctl(proxy.endpoint, "put", "\xff", "the last")
            self.assertEqual(self.keys(proxy.endpoint), ["a", "\xff"])
            self.assertEqual(ctl(self.member, "get", "a", "--print-value-only").strip(), "of others")
            self.assertEqual(ctl(self.member, "get", "/team/a", "--print-value-only").strip(), "own")
            status, told = try_post(proxy.port, "/v3/kv/range", {"key": b64("\0"), "range_end": b64("\0"), "count_only": True})
            self.assertEqual((status, told["count"]), (200, "2"))
            self.assertEqual(ctl(proxy.endpoint, "del", "a", "--from-key").strip(), "2")
            self.assertEqual(self.keys(self.member), ["/team", "/team0", "/zebra", "a"])

    def test_no_key_is_no_key(self):
        for proxy in self.both():
            ctl(self.member, "put", "/team/", "the prefix itself")
            for path, body in (("/v3/kv/range", {}), ("/v3/kv/put", {"value": b64("x")}), ("/v3/kv/deleterange", {})):
                status, told = try_post(proxy.port, path, body)
                self.assertEqual((status, told["message"]), (400, "etcdserver: key is not provided"), path)

    def test_watches_hear_of_nothing_else(self):
        for proxy in self.both():
            watch = support.RestWatch(proxy.port, "\0", "\0")
            ctl(self.member, "put", "a", "of others")
            ctl(self.member, "put", "/team0", "of others")
            ctl(self.member, "put", "/team/b", "own")
            told = watch.read()["result"]["events"]
            self.assertEqual([event["kv"]["key"] for event in told], [b64("b")])
            watch.close()

    def test_leases_tell_of_own_keys_only(self):
        for proxy in self.both():
            lease = ctl(proxy.endpoint, "lease", "grant", "60").split()[1]
            ctl(self.member, "put", "a", "of others", "--lease", lease)
            ctl(proxy.endpoint, "put", "b", "own", "--lease", lease)
            self.assertTrue(ctl(proxy.endpoint, "lease", "timetolive", lease, "--keys").strip().endswith("([b])"))
            ctl(self.member, "lease", "revoke", lease)
            ctl(self.member, "put", "a", "of others")

    def test_the_list_of_leases_is_refused(self):
        foreign = ctl(self.member, "lease", "grant", "60").split()[1]
        for proxy in self.both():
            code, out, err = try_ctl(proxy.endpoint, "lease", "list", program=cluster.GATEHOUSECTL)
            self.assertEqual((code != 0, out), (True, ""))
            self.assertRegex(err, r"--namespace.*ask a member")
            for path in ("/v3/lease/leases", "/v3/kv/lease/leases"):
                self.assertEqual(try_post(proxy.port, path, {})[0], 403)
            self.assertEqual(try_ctl(proxy.endpoint, "doctor", program=cluster.GATEHOUSECTL)[0], 0)
        ctl(self.member, "lease", "revoke", foreign)

    def test_locks_and_elections_are_below(self):
        for proxy in self.both():
            _, granted = try_post(proxy.port, "/v3/lease/grant", {"TTL": 60})
            _, locked = try_post(proxy.port, "/v3/lock/lock", {"name": b64("l"), "lease": granted["ID"]})
            key = base64.b64decode(locked["key"]).decode()
            self.assertRegex(key, "^l/[0-9a-f]+$")
            self.assertIn(NAMESPACE + key, self.keys(self.member))
            self.assertNotIn(key, self.keys(self.member))
            self.assertEqual(try_post(proxy.port, "/v3/lock/unlock", {"key": locked["key"]})[0], 200)
            self.assertNotIn(NAMESPACE + key, self.keys(self.member))
            _, won = try_post(proxy.port, "/v3/election/campaign", {"name": b64("e"), "lease": granted["ID"], "value": b64("me")})
            self.assertEqual(won["leader"]["name"], b64("e"))
            _, leads = try_post(proxy.port, "/v3/election/leader", {"name": b64("e")})
            self.assertEqual(leads["kv"]["key"], won["leader"]["key"])
            self.assertIn(NAMESPACE + base64.b64decode(won["leader"]["key"]).decode(), self.keys(self.member))
            self.assertEqual(try_post(proxy.port, "/v3/election/resign", {"leader": won["leader"]})[0], 200)

    def test_a_snapshot_is_refused(self):
        for proxy in self.both():
            code, _, err = try_ctl(proxy.endpoint, "snapshot", "save", self.scratch() / "db")
            self.assertNotEqual(code, 0)
            self.assertIn("this proxy serves one namespace", err)

    def test_etcds_proxy_leaks(self):
        """Where the tests above show that ours does not."""
        port = cluster.free_port()
        stock = self.daemon(cluster.server_binary(cluster.ETCD_34), "grpc-proxy", "start", f"--endpoints={self.member}",
                            f"--listen-addr=127.0.0.1:{port}", f"--namespace={NAMESPACE}")
        endpoint = f"127.0.0.1:{port}"
        wait_for(lambda: stock.check_alive() and try_ctl(endpoint, "put", "own", "1")[0] == 0, "etcd's proxy")
        self.assertIn("/team/own", self.keys(self.member))
        file = self.scratch() / "db"
        ctl(endpoint, "snapshot", "save", file)
        self.assertIn(b"of others", file.read_bytes())
        # It has no REST; ours before it has.
        through = self.proxy([endpoint])
        _, granted = try_post(through.port, "/v3/lease/grant", {"TTL": 60})
        _, locked = try_post(through.port, "/v3/lock/lock", {"name": b64("l"), "lease": granted["ID"]})
        key = base64.b64decode(locked["key"]).decode()
        self.assertRegex(key, "^l/")
        self.assertIn(key, self.keys(self.member), "the lock is outside of the namespace")


if __name__ == "__main__":
    support.main()
