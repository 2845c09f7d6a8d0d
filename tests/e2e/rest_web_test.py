#!/usr/bin/env tests/python
"""/v3/key, query parameters and gzip, on a member and through proxies."""

import concurrent.futures
import functools
import gzip
import json
import os
import subprocess
import urllib.request

from tests.e2e import support
from tests.e2e.rest_support import RestCase
from tests.lib import cluster, websocket
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, request

KEY = "/v3/key?key=/k"
GZIP = {"Accept-Encoding": "gzip"}


class KeyResource(RestCase):
    def test_values_and_preconditions(self):
        stock = self.users(kind=cluster.ETCD_34, enabled=False)
        for server in (*self.servers(self.users(enabled=False)), self.proxy(stock.etcd.endpoints, "--namespace=/n")):
            self.expect(404, server, "GET", KEY)
            self.expect(404, server, "DELETE", KEY)
            for tag in ("*", '"0"', '"1"', '"other"'):
                self.expect(412, server, "PUT", KEY, b"x", {"If-Match": tag})
            value = bytes(range(256))
            first = self.expect(204, server, "PUT", KEY, value, {"If-None-Match": "*"}).headers["ETag"]
            found = self.expect(200, server, "GET", KEY)
            self.assertEqual((found.data, found.headers["ETag"]), (value, first))
            self.assertEqual(self.expect(200, server, "HEAD", KEY).headers["Content-Length"], "256")
            for tag in (first, f"W/{first}", f'"999", {first}', "*"):
                self.expect(304, server, "GET", KEY, None, {"If-None-Match": tag})
                self.assertEqual(self.expect(412, server, "PUT", KEY, b"x", {"If-None-Match": tag}).headers["ETag"], first)
            self.expect(412, server, "PUT", KEY, b"x", {"If-Match": f"W/{first}"})
            second = self.expect(204, server, "PUT", KEY, b"", {"If-Match": f'"998", {first}, "999"'}).headers["ETag"]
            for method in ("GET", "PUT", "DELETE"):
                self.expect(412, server, method, KEY, None, {"If-Match": first})
            self.assertEqual(self.expect(200, server, "GET", KEY, None, {"If-None-Match": first}).data, b"")
            self.assertEqual(self.expect(200, server, "GET", f"{KEY}&serializable&revision={first[1:-1]}").data, value)
            self.expect(204, server, "DELETE", KEY, None, {"If-Match": second})
            self.expect(204, server, "PUT", "/v3/key?key=%00%ff%2B+", b"binary")
            self.assertEqual(self.post(server, "/v3/kv/range", {"key": "AP8rIA=="})["count"], "1")

    def test_compare_and_swap_loses_no_update(self):
        servers = self.servers(self.users(enabled=False))
        self.expect(204, servers[0], "PUT", KEY, "0")

        def increment(server):
            found = request(server, "GET", KEY)
            return request(server, "PUT", KEY, str(int(found.data) + 1), {"If-Match": found.headers["ETag"]}).status
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            statuses = list(pool.map(increment, servers * 30))
        self.assertLessEqual(set(statuses), {204, 412})
        self.assertEqual(int(request(servers[0], "GET", KEY).data), statuses.count(204))

    def test_ttl(self):
        member, proxy, _ = self.servers(self.users(enabled=False))
        for server in (member, proxy):
            self.expect(412, server, "PUT", f"{KEY}&ttl=100", b"x", {"If-Match": "*"})
            self.expect(413, server, "PUT", f"{KEY}&ttl=100", b"x" * 1_600_000)
        self.assertNotIn("leases", self.post(member, "/v3/lease/leases"))
        lease = self.expect(204, proxy, "PUT", f"{KEY}&ttl=5m", b"x").headers["X-Gatehouse-Lease"]
        self.expect(204, member, "PUT", f"{KEY}2&lease={lease}", b"x")
        found = self.post(member, f"/v3/lease/timetolive?ID={lease}&keys")
        self.assertEqual((found["grantedTTL"], len(found["keys"])), ("300", 2))
        self.expect(204, member, "PUT", f"{KEY}&ttl=1", b"x")
        wait_for(lambda: request(proxy, "GET", KEY).status == 404, "the key to expire")

    def test_bad_requests_write_nothing(self):
        for server in self.servers(self.users(enabled=False)):
            for method, query in (("GET", "ttl=5"), ("GET", "revision=x"), ("DELETE", "prefix"), ("PUT", "tll=5"), ("PUT", "ttl=0"),
                                  ("PUT", "ttl="), ("PUT", "ttl=5&lease=1"), ("PUT", "key=b"), ("GET", "encoding=text")):
                self.assertIn(query.split("=")[0], self.expect(400, server, method, f"{KEY}&{query}").data.decode())
            for headers in ({"If-Match": "5"}, {"If-Match": ""}, {"If-None-Match": '"1",' * 33}, {"Content-Encoding": "gzip"}):
                self.expect(400, server, "PUT", KEY, b"x", headers)
            self.expect(400, server, "PUT", "/v3/key?key=")
            self.assertIn("PUT", self.expect(405, server, "POST", KEY, b"x").headers["Allow"])
            self.expect(404, server, "GET", KEY)


class Parameters(RestCase):
    def test_the_query_sets_request_fields(self):
        admin = self.users(enabled=False)
        for server in self.servers(admin):
            post = functools.partial(self.post, server)
            revision = min(admin.put(key, "v") for key in ("/a/1", "/a/2", "/b"))
            for query, body, keys in (("prefix", {"key": "/a/"}, ["/a/1", "/a/2"]), ("prefix=false", {"key": "/a/"}, []),
                                      ("prefix=True", None, ["/a/1", "/a/2", "/b"]), ("from-key&key=/a/2", None, ["/a/2", "/b"]),
                                      ("prefix&limit=1&sort_order=DESCEND", None, ["/b"]), ("prefix&count_only", None, []),
                                      ("limit=1&_=123", {"key": "/b"}, ["/b"])):
                found = post(f"/v3/kv/range?encoding=text&{query}", body)
                self.assertEqual([pair["key"] for pair in found.get("kvs", [])], keys, query)
            for query, body in (("", {"create_request": {"key": b64("/a/")}}), ("&key=/a/", None)):
                url = f"http://{server.endpoint}/v3/watch?prefix&start_revision={revision}{query}"
                with urllib.request.urlopen(url, json.dumps(body).encode() if body else b"", 20) as watch:
                    self.assertIn(b'"created"', watch.readline())
                    self.assertIn(b64("/a/1"), watch.readline().decode())
            for path in ("range?prefix=/a", "range?key=a&limit=x", "put?key=a&prefix", "txn?prefix", "deleterange?prefix"):
                self.expect(400, server, "POST", f"/v3/kv/{path}")
            self.expect(400, server, "GET", "/v3/watch?key=a&prefix=yes")
            self.assertEqual(len(post("/v3/kv/deleterange?key=/a/&prefix&prev_kv")["prev_kvs"]), 2)

    def test_a_write_addressed_by_its_url_obeys_everything_or_is_refused(self):
        admin = self.users(enabled=False)
        for server in self.servers(admin):
            revision = admin.put("k", "v")
            for path in ("put?key=k&value=w&ttl=5", "put?key=k&key=l", "put?key=k&ignore_value=", "deleterange?key=k&prefix&limit=1",
                         "deleterange?key=k&from_key=", "deleterange?key=k&prefix&range_end=z", "compaction?revision=1&dry_run"):
                self.expect(400, server, "POST", f"/v3/kv/{path}")
            for body in ({"port": 80}, {"value": "abcd", "unit": "m"}, '{}{"port":80}'):
                self.expect(400, server, "POST", "/v3/kv/put?key=k", body)
            self.expect(400, server, "POST", "/v3/kv/deleterange?prefix&limit=1", {"key": b64("k")})
            self.expect(400, server, "POST", "/v3/kv/deleterange?key=k", None, {"If-Match": '"1"'})
            self.expect(400, server, "POST", "/v3/kv/put?key=k", None, {"If-None-Match": "*"})
            previous = self.post(server, "/v3/kv/put?key=k&_=1", {"value": b64("w"), "prevKv": True})["prev_kv"]
            self.assertEqual(int(previous["mod_revision"]), int(revision))
            self.post(server, "/v3/kv/put?key=k&value=")
            self.post(server, "/v3/kv/put?key=k&encoding=text", {"value": {"base64": "/w=="}})
            self.assertEqual(self.post(server, "/v3/kv/deleterange?key=k&from_key")["deleted"], "1")

    def test_extreme_numbers_in_the_body_of_a_write_addressed_by_its_url(self):
        admin = self.users(enabled=False)
        for server in self.servers(admin):
            for number in ("0." + "0" * 400 + "1e-2147483639", "0." + "1" * 400 + "e-400", "1e-99999999999", "1" + "0" * 400):
                for body in (f'{{"lease":{number}}}', f'{{"x":{number}}}', number):
                    self.expect(400, server, "POST", "/v3/kv/put?key=k", body)
            self.post(server, "/v3/kv/put?key=k", '{"lease":0.' + "0" * 400 + "e-2147483639}")

    def test_a_request_for_etcd_has_the_same_effect_or_is_refused(self):
        admin = self.users(enabled=False)
        admin.put("k2", "v")
        body = {"key": b64("k")}
        for server in self.servers(admin):
            self.post(server, "/v3/kv/put?_=1", {**body, "value": b64("v"), "comment": "x"})
            for path, headers, named in (("deleterange?prefix", None, b"prefix"), ("put?ttl=5", None, b"ttl"),
                                         ("put", {"If-None-Match": "*"}, b"if-none-match")):
                self.assertIn(named, self.expect(400, server, "POST", f"/v3/kv/{path}", body, headers).data)
            self.assertEqual([pair["value"] for pair in self.post(server, "/v3/kv/range?prefix", body)["kvs"]], [b64("v")] * 2)
            for path in ("kv/txn?prefix", "maintenance/status?prefix", "maintenance/snapshot?x", "watch?key=k&start_revision=abc"):
                self.expect(400, server, "POST", f"/v3/{path}")
            self.expect(400, server, "GET", "/v3/watch?key=k&key=k2")

    def test_invalid_values_that_decide_the_result_are_refused(self):
        admin = self.users(enabled=False)
        admin.put("k", "v")
        body = {"key": b64("k")}
        for server in self.servers(admin):
            for path in ("put?lease=4955a2c1", "put?prefix&ignore_value=yes", "deleterange?prefix=yes", "deleterange?from_key=",
                         "deleterange?prefix&from_key", "range?limit=abc&revision=2x", "range?prefix=yes", "range?minModRevision=x"):
                self.expect(400, server, "POST", f"/v3/kv/{path}", body)
            self.expect(400, server, "POST", "/v3/watch?start_revision=2x", {"create_request": body})
            self.assertEqual(self.expect(200, server, "GET", "/v3/key?key=k").data, b"v")

    def test_a_proxy_reports_the_urls_of_the_members(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            admin = self.users(kind=kind, enabled=False)
            proxy = self.proxy(admin.etcd.endpoints, "--advertise-client-url=http://127.0.0.1:1")
            members = json.loads(self.expect(200, proxy, "GET", "/ui/members").data)["members"]
            self.assertEqual([(each["name"], each["url"]) for each in members], [("m0", admin.member.client_url)])


class Compression(RestCase):
    def test_responses_are_compressed_on_request(self):
        admin = self.users(enabled=False)
        for batch in range(10):
            admin.as_root("kv/txn", success=[{"request_put": {"key": b64(f"/list/{batch}/{n}"), "value": b64(f"host-{n} " * 10)}}
                                             for n in range(100)])
        self.expect(204, admin.member, "PUT", KEY, os.urandom(1_000_000))
        for server in self.servers(admin):
            for method, path, ratio in (("POST", "/v3/kv/range?prefix&key=/list/", 12), ("GET", "/openapi.json", 5),
                                        ("POST", "/v3/kv/range?prefix", 1), ("GET", KEY, 0.99), ("GET", "/ui", 2)):
                plain = self.expect(200, server, method, path, None, {"Accept-Encoding": "gzip;q=0"}).data
                packed = self.expect(200, server, method, path, None, GZIP).data
                self.assertEqual(gzip.decompress(packed), plain)
                self.assertGreater(len(plain) / len(packed), ratio, path)
                curl = ["curl", "-sSf", "--noproxy", "*", "--compressed", "--http2-prior-knowledge", "-X", method, server.endpoint + path]
                self.assertEqual(subprocess.check_output(curl, timeout=20), plain)
            self.assertIn(b"etcd_server", gzip.decompress(self.expect(200, server, "GET", "/metrics", None, GZIP).data))
            with urllib.request.urlopen(urllib.request.Request(f"http://{server.endpoint}/v3/watch?key=a", b"", GZIP), timeout=20) as watch:
                self.assertIn(b'"created"', watch.readline())

    def test_local_libraries_get_no_gzip_unless_they_insist(self):
        for server in self.servers(self.users(enabled=False)):
            for agent in ("Go-http-client/1.1", "python-requests/2.32", "node", "Prometheus/3.0"):
                for headers, coding in (({}, None), ({"X-Forwarded-For": "192.0.2.1"}, "gzip"),
                                        ({"Accept-Encoding": "gzip, identity;q=0"}, "gzip")):
                    response = self.expect(200, server, "GET", "/metrics", None, {**GZIP, "User-Agent": agent, **headers})
                    self.assertEqual(response.headers["Content-Encoding"], coding, (agent, headers))


class LargeMessages(RestCase):
    def test_a_websocket_sends_them_in_fragments(self):
        member = self.users(enabled=False).member
        self.expect(204, member, "PUT", KEY, os.urandom(1_400_000))
        with websocket.WebSocket(int(member.endpoint.split(":")[1]), "/v3/kv/range?prefix") as socket:
            socket.send("{}")
            opcodes, payloads = zip(*iter(socket.receive, None), strict=True)
        self.assertEqual(opcodes, (websocket.TEXT, 0, websocket.CLOSE))
        self.assertEqual(b"".join(payloads[:-1]), request(member, "POST", "/v3/kv/range?prefix").data)


if __name__ == "__main__":
    support.main()
