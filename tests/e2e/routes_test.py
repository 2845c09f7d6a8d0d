#!/usr/bin/env tests/python
"""Routes: several clusters and namespaces behind one proxy.    routes_test.py [--proxy PROGRAM] [TEST]

Two clusters of one member. By the names of loopback, which need no DNS:

  127.0.0.1:PORT   no route takes it      the first cluster, all of its keys
  127.0.0.2:PORT   route "team"           the same, below /team/
  localhost:PORT   route "billing"        the second cluster, below /billing/
  127.0.0.1:OWN    route "logs"           the second cluster, all of its keys
"""

import json
import sys
import threading
import unittest

from tests.e2e import support
from tests.e2e.support import Case, curl
from tests.lib import certificates, cluster
from tests.lib.cluster import ctl, wait_for
from tests.lib.etcd_rest import b64

import grpc

from tests.lib import etcd_grpc


def setUpModule():
    for name in ("first", "second"):
        members = cluster.EtcdCluster(1, support.WORK / name).start()
        unittest.addModuleCleanup(members.stop)
        setattr(Routes, name, members.endpoints[0])


class Routes(Case):
    first = second = None

    def setUp(self):
        super().setUp()
        for member in (self.first, self.second):
            ctl(member, "del", "", "--prefix")
        self.port, self.own = cluster.free_port(), cluster.free_port()
        self.file = self.scratch() / "proxy.yaml"

    def write(self, billing=None, others=True, more=""):
        new = self.file.with_suffix(".new")
        new.write_text(f"""
listen-addr: [127.0.0.1:{self.port}, 127.0.0.2:{self.port}]
{f"endpoints: [{self.first}]" if others else ""}
routes:
  - name: billing
    hosts: [localhost, billing.test]
    namespace: /billing/
    endpoints: [{billing or self.second}]
    {more}
  - name: team
    hosts: [127.0.0.2]
    namespace: /team/
    endpoints: [{self.first}]
  - name: logs
    listen-addr: 127.0.0.1:{self.own}
    endpoints: [{self.second}]
""")
        new.rename(self.file)

    def start(self, *flags, **options):
        self.write(**options)
        return self.serving(support.PROXY, "--config-file", self.file, *flags)

    def endpoints(self):
        """Those of the table above."""
        return (f"127.0.0.1:{self.port}", f"127.0.0.2:{self.port}", f"localhost:{self.port}", f"127.0.0.1:{self.own}")

    def pairs(self, endpoint):
        lines = ctl(endpoint, "get", "", "--prefix").split("\n")[:-1]
        return dict(zip(lines[::2], lines[1::2]))

    def client(self, authority=None, port=None):
        client = etcd_grpc.Client(f"127.0.0.1:{port or self.port}", authority=authority)
        self.addCleanup(client.close)
        return client

    def rest(self, host, path, body):
        code, status, out, err = curl("-H", f"Host: {host}", "-d", json.dumps(body), f"http://127.0.0.1:{self.port}{path}")
        self.assertEqual(code, 0, err)
        return status, json.loads(out)

    def get(self, host, path):
        return curl("-H", f"Host: {host}", f"http://127.0.0.1:{self.port}{path}")[1:3]

    def check_apart(self):
        """What is written on one way is seen on that way only."""
        rest, team, billing, logs = self.endpoints()
        for way in self.endpoints():
            ctl(way, "put", "k", f"by {way}")
        self.assertEqual(self.pairs(team), {"k": f"by {team}"})
        self.assertEqual(self.pairs(billing), {"k": f"by {billing}"})
        self.assertEqual(self.pairs(rest), {"k": f"by {rest}", "/team/k": f"by {team}"})
        self.assertEqual(self.pairs(logs), {"k": f"by {logs}", "/billing/k": f"by {billing}"})
        self.assertEqual(self.pairs(self.first), self.pairs(rest))
        self.assertEqual(self.pairs(self.second), self.pairs(logs))

    def test_etcdctl_gets_where_its_endpoint_leads(self):
        self.start()
        self.check_apart()

    def test_mirrors_are_of_their_route(self):
        proxy = self.start("--mirror=*")
        serving = 'gatehouse_proxy_cache_serving{prefix="%s"%s}'
        for prefix, route in (("", ""), ("/billing/", ',route="billing"'), ("/team/", ',route="team"'), ("", ',route="logs"')):
            wait_for(lambda name=serving % (prefix, route): support.metrics(self.port).get(name) == 1, f"the mirror {route}")
        self.check_apart()
        self.assertTrue(proxy.alive())

    def test_rest_and_health_by_host(self):
        self.start()
        for host in ("billing.test", f"BILLING.test.:{self.port}"):
            status, _ = self.rest(host, "/v3/kv/put", {"key": b64("r"), "value": b64(host)})
            self.assertEqual(status, "1.1 200")
            self.assertEqual(self.pairs(self.second), {"/billing/r": host})
        status, told = self.rest("other.test", "/v3/kv/range", {"key": b64("r")})
        self.assertEqual((status, told.get("kvs")), ("1.1 200", None))
        for host in ("billing.test", "other.test"):
            self.assertEqual(self.get(host, "/health"), ("1.1 200", '{"health":"true","reason":""}'))
        # By HTTP/2, which has :authority.
        code, status, out, err = curl("--http2-prior-knowledge", "-H", "Host: billing.test", "-d",
                                      json.dumps({"key": b64("r")}), f"http://127.0.0.1:{self.port}/v3/kv/range")
        self.assertEqual((code, status, json.loads(out)["count"]), (0, "2 200", "1"), err)

    def test_each_route_is_ready_by_itself(self):
        with cluster.EtcdCluster(1, self.scratch()) as third:
            self.start(billing=third.endpoints[0])
            self.assertEqual(self.get("billing.test", "/readyz")[0], "1.1 200")
            third.members[0].kill()
            wait_for(lambda: self.get("billing.test", "/readyz")[0] == "1.1 503", "the route to be unready")
            self.assertEqual(self.get("other.test", "/readyz"), ("1.1 200", "ok\n"))
            self.assertEqual(self.get("billing.test", "/livez"), ("1.1 200", "ok\n"))

    def test_watches_and_locks(self):
        self.start()
        ways = {None: self.client(), "127.0.0.2": self.client("127.0.0.2"), "billing.test": self.client("billing.test"),
                "logs": self.client(port=self.own)}
        watches = {}
        for name, client in ways.items():
            watches[name] = client.watch()
            watches[name].create(b"\0", b"\0")
        for name, client in ways.items():
            client.put("w", str(name))
        expected = {None: [(b"w", b"None"), (b"/team/w", b"127.0.0.2")], "127.0.0.2": [(b"w", b"127.0.0.2")],
                    "billing.test": [(b"w", b"billing.test")], "logs": [(b"/billing/w", b"billing.test"), (b"w", b"logs")]}
        for name, events in expected.items():
            self.assertEqual([(kv.key, kv.value) for _, kv, _ in watches[name].events(len(events))], events, name)
            watches[name].close()
        # The same lock, held on each way at once.
        for host in ("127.0.0.1", "127.0.0.2", "billing.test"):
            _, lease = self.rest(host, "/v3/lease/grant", {"TTL": 60})
            status, _ = self.rest(host, "/v3/lock/lock", {"name": b64("l"), "lease": lease["ID"]})
            self.assertEqual(status, "1.1 200", host)
        locks = [key.rstrip("0123456789abcdef") for key in (*self.pairs(self.first), *self.pairs(self.second)) if "l/" in key]
        self.assertEqual(sorted(locks), ["/billing/l/", "/team/l/", "l/"])

    def test_who_asks_for_members_comes_back(self):
        self.start()
        for endpoint, url in zip(self.endpoints(), (f"127.0.0.1:{self.port}", f"127.0.0.2:{self.port}", f"localhost:{self.port}",
                                                    f"127.0.0.1:{self.own}")):
            listed = json.loads(ctl(endpoint, "member", "list", "-w", "json"))
            self.assertEqual([member["clientURLs"] for member in listed["members"]], [[url]])

    def test_a_changed_file_moves_one_route(self):
        proxy = self.start()
        others, moved = self.client(), self.client("billing.test")
        watch = others.watch()
        watch.create("still")
        ctl(self.endpoints()[0], "put", "whose", "the first's")
        _, lease = self.rest("127.0.0.2", "/v3/lease/grant", {"TTL": 60})
        _, held = self.rest("127.0.0.2", "/v3/lock/lock", {"name": b64("l"), "lease": lease["ID"]})
        _, another = self.rest("127.0.0.2", "/v3/lease/grant", {"TTL": 60})
        waited = []
        waiting = threading.Thread(target=lambda: waited.append(
            self.rest("127.0.0.2", "/v3/lock/lock", {"name": b64("l"), "lease": another["ID"]})), daemon=True)
        waiting.start()
        wait_for(lambda: sum(key.startswith("/team/l/") for key in self.pairs(self.first)) == 2, "the second to queue")

        moved.put("a", "second")
        self.write(billing=self.first, more="balancer: round_robin")
        self.assertIn('"route":"billing"', self.assert_logs(proxy, "changed the endpoints"))
        self.assertIn('"options":["routes.billing.balancer"]', self.assert_logs(proxy, "take effect at the next start"))
        wait_for(lambda: moved.value("a") is None, "the route to lead elsewhere")
        moved.put("a", "first")
        self.assertEqual(self.pairs(self.first)["/billing/a"], "first")
        self.assertEqual(self.pairs(self.second), {"/billing/a": "second"})

        # Calls of the others went on.
        self.assertEqual(self.rest("127.0.0.2", "/v3/lock/unlock", {"key": held["key"]})[0], "1.1 200")
        waiting.join(support.CALL_TIMEOUT_S)
        self.assertEqual([status for status, _ in waited], ["1.1 200"])
        others.put("still", "here")
        self.assertEqual([kv.value for _, kv, _ in watch.events(1)], [b"here"])
        watch.close()

    def test_without_endpoints_of_their_own_others_are_refused(self):
        self.start(others=False)
        why = 'gatehouse-proxy: no route for the host "other.test"'
        with self.assertRaises(grpc.RpcError) as refused:
            self.client("other.test").range("a")
        self.assertEqual((refused.exception.code(), refused.exception.details()), (grpc.StatusCode.UNIMPLEMENTED, why))
        status, told = self.rest("other.test", "/v3/kv/range", {"key": b64("a")})
        self.assertEqual((status, told["code"], told["message"]), ("1.1 421", 12, why))
        for path in ("/health", "/readyz", "/metrics", "/version", "/ui"):
            self.assertEqual(self.get("other.test", path)[0], "1.1 421", path)
        self.assertEqual(support.metrics(self.port)["gatehouse_proxy_unrouted_requests_total"], 7)
        # What is asked of the process has an answer.
        for path in ("/livez", "/proxy/metrics", "/debug/upstreams"):
            self.assertEqual(self.get("127.0.0.1", path)[0], "1.1 200", path)
        check = self.client("other.test").channel.unary_unary("/grpc.health.v1.Health/Check")
        self.assertEqual(check(b"", timeout=support.CALL_TIMEOUT_S), b"\x08\x01")
        ctl(self.endpoints()[2], "put", "a", "b")
        self.assertEqual(self.pairs(self.second), {"/billing/a": "b"})

    def test_metrics_and_pages_tell_routes_apart(self):
        self.start()
        for endpoint, count in zip(self.endpoints(), (1, 2, 3, 4)):
            for _ in range(count):
                ctl(endpoint, "put", "m", "1")
        samples = support.metrics(self.port)
        name = 'grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"%s}'
        for labels, count in (("", 1), (',route="team"', 2), (',route="billing"', 3), (',route="logs"', 4)):
            self.assertEqual(samples[name % labels], count, labels)
        self.assertEqual(samples[f'gatehouse_proxy_upstream_healthy{{endpoint="{self.second}",route="billing"}}'], 1)
        self.assertGreater(samples['gatehouse_proxy_client_connections_total{route="logs"}'], 0)
        shown = json.loads(self.get("127.0.0.1", "/debug/upstreams")[1])["items"]
        self.assertEqual({(item["source"], item["endpoint"]) for item in shown if item["source"].startswith("loop 0")},
                         {("loop 0", self.first), ("loop 0, team", self.first), ("loop 0, billing", self.second),
                          ("loop 0, logs", self.second)})

    def test_a_route_has_its_own_tls_towards_members(self):
        made = certificates.make(support.WORK / "certificates")
        with cluster.EtcdCluster(1, self.scratch(), tls=made) as secure:
            files = f"cacert: {made.ca}\n    cert: {made.cert}\n    key: {made.key}"
            self.start(billing=secure.endpoints[0], more=files)
            ctl(f"localhost:{self.port}", "put", "a", "b")
            self.assertEqual(self.pairs(f"localhost:{self.port}"), {"a": "b"})
            self.assertEqual(self.pairs(f"127.0.0.1:{self.port}"), {})


if __name__ == "__main__":
    support.main()
