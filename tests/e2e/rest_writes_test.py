#!/usr/bin/env tests/python
"""On every writing route of our extensions, each parameter, precondition and body takes effect or is refused.

Every input is added to every route's plain request. Either the response is a 4xx and nothing has changed, or the outcome differs
from that of the plain request.
"""

import json
import re
from collections.abc import Callable, Iterator

from tests.e2e import support
from tests.e2e.rest_support import RestCase
from tests.lib import cluster
from tests.lib.etcd_rest import b64, request

FIELDS = {"key": "k2", "value": "new", "range_end": "z", "lease": "8", "ID": "8", "TTL": "700", "ttl": "700", "prev_kv": True,
          "ignore_value": True, "ignore_lease": True, "prefix": True, "from_key": True, "limit": "1", "revision": "999999",
          "serializable": True, "instance": "other", "reason": "why", "dry_run": True, "cas": "1"}
HEADERS = [{"If-Match": '"1"'}, {"If-None-Match": "*"}, {"If-Unmodified-Since": "Thu, 01 Jan 1970 00:00:00 GMT"}]
BODIES = ["text", "instance=other", "[1]", "42", '{"a":{"b":1}}', '{} {"lease":"8"}']
KV_ROUTES = ["PUT /v3/key?key=k", "DELETE /v3/key?key=k", *(f"POST /v3/{path}&encoding=text" for path in (
    "kv/put?key=k", "kv/deleterange?key=k", "kv/txn?", "kv/compaction?revision=NOW", "lease/grant?ID=9", "lease/revoke?ID=7",
    "kv/lease/revoke?ID=7", "lease/keepalive?ID=7"))]
Input = tuple[str, str | None, dict[str, str]]  # query, body, headers


def inputs(fields: dict) -> Iterator[Input]:
    for name, value in FIELDS.items():
        yield name if value is True else f"{name}={value}", json.dumps(fields) if fields else None, {}
        yield "", json.dumps({**fields, name: value}), {}
    for query in ("lease=", "ttl=", "prefix=", "instance=", "lease=x", "encoding=base64"):
        yield query, json.dumps(fields) if fields else None, {}
    yield from (("", body, {}) for body in BODIES)
    yield from (("", json.dumps(fields) if fields else None, headers) for headers in HEADERS)


class Writes(RestCase):
    def check(self, server: cluster.Daemon, route: str, reset: Callable[[], str], state: Callable[[], object], fields: dict) -> None:
        def send(query: str, body: str | None, headers: dict[str, str]) -> tuple[int, bytes, object]:
            method, path = route.replace("NOW", revision).split()
            response = request(server, method, path + ("&" if "?" in path else "?") + query, body, headers)
            return response.status, re.sub(rb'"header":\{.*?\}', b"", response.data), state()

        revision = reset()
        untouched = state()
        plain = outcome = send("", json.dumps(fields) if fields else None, {})
        self.assertLess(plain[0], 300, (route, plain))
        for query, body, headers in inputs(fields):
            if "keepalive" in route and body == BODIES[-1]:
                continue  # a stream of two requests
            if outcome[0] < 300:
                revision = reset()
            outcome = send(query, body, headers)
            with self.subTest(server=server.name, route=route, query=query, body=body, headers=headers):
                if outcome[0] < 300:
                    self.assertNotEqual(outcome, plain, "it was ignored")
                else:
                    self.assertEqual((outcome[0] // 100, outcome[2]), (4, untouched))

    def test_keys_and_leases(self) -> None:
        member, _, proxy = self.servers(self.users(enabled=False))

        def leases() -> list[str]:
            return sorted(each["ID"] for each in self.post(member, "/v3/lease/leases").get("leases", []))

        def reset() -> str:
            for lease in leases():
                self.post(member, "/v3/lease/revoke", {"ID": lease})
            for lease in ("7", "8"):
                self.post(member, "/v3/lease/grant", {"ID": lease, "TTL": 600})
            puts = [{"request_put": {"key": b64(key), "value": b64("old"), "lease": 7}} for key in ("k", "k2")]
            return self.post(member, "/v3/kv/txn", {"success": puts})["header"]["revision"]

        def state() -> object:
            return leases(), [(kv["key"], kv.get("value"), kv.get("lease")) for kv in self.post(member, "/v3/kv/range?prefix").get("kvs", [])]

        paths = json.loads(request(member, "GET", "/openapi.json").data)["paths"]
        writes = {path for path in paths if re.match("/v3/(kv|lease|key)", path) and not path.endswith(("/range", "/timetolive", "/leases"))}
        self.assertLessEqual(writes, {re.split("[ ?]", route)[1] for route in KV_ROUTES})
        for server in (member, proxy):
            for route in KV_ROUTES:
                self.check(server, route, reset, state, {})
            self.expect(400, server, "POST", "/v3/lease/grant?tll=60")
            # Even a default value in the body would override the URL.
            self.expect(400, server, "POST", "/v3/kv/put?key=k&value=url", {"value": ""})
            self.expect(400, server, "POST", "/v3/kv/put?key=k&lease=8", {"lease": 0})

    def test_a_body_in_text_has_only_known_fields(self) -> None:
        for server in self.servers(self.users(enabled=False)):
            for path, body, field in (("kv/put", {"key": "k", "value": "v", "ttl": 30}, "ttl"),
                                      ("kv/put", {"key": "k", "vlaue": "v"}, "vlaue"),
                                      ("kv/range", {"key": "k", "prefix": True}, "prefix"),
                                      ("kv/txn", {"success": [{"request_put": {"key": "k", "ttl": 30}}]}, "ttl"),
                                      ("lease/grant", {"ttl": 30}, "ttl"),
                                      ("watch", {"create_request": {"key": "k", "prefix": True}}, "prefix")):
                refused = self.expect(400, server, "POST", f"/v3/{path}?encoding=text", body)
                self.assertIn(f"field {field} is unknown", refused.data.decode())
            self.expect(404, server, "GET", "/v3/key?key=k")
            self.post(server, "/v3/kv/put", {"key": b64("as in etcd"), "ttl": 30})

    def test_a_service_that_cannot_be_registered_has_an_error(self) -> None:
        admin = self.users(enabled=False)
        proxy = self.proxy(admin.etcd.endpoints, f"--data-dir={self.scratch()}")
        self.post(proxy, "/local/services", {"name": "a", "check": {"ttl": "1h"}})

        def item() -> dict:
            return json.loads(request(proxy, "GET", "/debug/services").data)["items"][0]

        admin.as_root("maintenance/alarm", action="ACTIVATE", memberID=1, alarm="NOSPACE")
        self.expect(200, proxy, "PUT", "/local/services/a/pass")
        support.wait_for(lambda: "space exceeded" in item().get("error", ""), "the error")
        self.assertFalse(item()["registered"])
        admin.as_root("maintenance/alarm", action="DEACTIVATE", memberID=1, alarm="NOSPACE")
        support.wait_for(lambda: item()["registered"] and "error" not in item(), "the registration")

    def test_local_services(self) -> None:
        proxy = self.proxy(self.users(enabled=False).etcd.endpoints, f"--data-dir={self.scratch()}")
        service = {"name": "a", "check": {"ttl": "1h"}}

        def state() -> list[tuple[str, str, bool]]:
            items = json.loads(request(proxy, "GET", "/debug/services").data)["items"]
            return [(item["service"], item["instance"], item["drained"]) for item in items]

        for instance in ({}, {"instance": "other"}):
            self.post(proxy, "/local/services", service | instance)
        before = support.wait_for(state, "the page to list the services")
        routes = [("PUT", "/a/fail"), ("PUT", "/a/pass"), ("PUT", "/a/drain"), ("DELETE", "/a/drain"), ("DELETE", "/a")]
        for method, path in routes:
            obeyed = ["instance=other", *(["reason=why"] if method == "PUT" and path != "/a/pass" else [])]
            for query, body, headers in [*inputs({}), ("instance=x&instance=other", None, {})]:
                if query not in obeyed and not (method == "PUT" and body in ("text", "42", "[1]", BODIES[-1])):  # notes are checked below
                    self.expect(400, proxy, method, f"/local/services{path}?{query}", body, headers)
        for query, body, headers in inputs({"name": "b", "check": "none"}):
            if not re.search('"(ttl|TTL|instance)"', body or ""):  # fields of a service
                self.expect(400, proxy, "POST", f"/local/services?{query}", body, headers)
        for rest in (' {"name":"c"}', '\n---\nname: c'):
            self.expect(400, proxy, "POST", "/local/services", '{"name":"b","check":"none"}' + rest)
        self.assertEqual(support.wait_for(state, "the page to list the services"), before)

        def published() -> list[tuple[str, bool]]:
            items = json.loads(request(proxy, "GET", "/cluster/services").data)["instances"]
            return [(item["state"], "why" in item["reason"]) for item in items if item["instance"] == "other"]

        for note in ("[Errno 28] No space left", "exit=1", "{oops}", "instance: out of memory", 'got {"a":1}', "bad instance=x"):
            self.expect(200, proxy, "PUT", "/local/services/a/fail", note)
        for fields in ("reason=x&instance=other", "reason: x\ninstance: other\n", "{instance: other}"):
            self.assertIn(b"not fields", self.expect(400, proxy, "PUT", "/local/services/a/fail", fields).data)
        for path, shown in (("fail", ("failing", True)), ("pass", ("healthy", False))):
            self.expect(200, proxy, "PUT", f"/local/services/a/{path}?instance=other", "why")
            support.wait_for(lambda shown=shown: published() == [shown], f"the state {shown}", 20)
        for (method, path), result in zip(routes, ("failing", "healthy", "drained", "healthy", None), strict=True):
            reason = result in ("failing", "drained")
            self.expect(200, proxy, method, f"/local/services{path}?instance=other{'&reason=why' * reason}", "{}")
            expected = [(result, reason)] if result else []
            support.wait_for(lambda expected=expected: published() == expected, f"the state {result}", 20)
        self.assertEqual(state(), [each for each in before if each[1] != "other"])


if __name__ == "__main__":
    support.main()
