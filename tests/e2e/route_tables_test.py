#!/usr/bin/env tests/python
"""Rules for every row of the route tables: audit lines and cache headers. The rows are read from the source."""

import contextlib
import http.client
import pathlib
import re

from tests.e2e import support
from tests.e2e.audit_test import lines_of, logged, login, matching
from tests.e2e.auth_support import PASSWORD, RpcError, basic
from tests.e2e.rest_support import RestCase
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, request

# Paths for the rows that have a wildcard or a constant.
EXAMPLES = {
    '"/v3/*"': ["/v3/key?key=/k", "/v3/key?key=/absent", "/v3/watch?key=/k&start_revision=1", "/v3/watch?key=/k&timeout=300ms"],
    '"/v2"': ["/v2/keys/", "/v2/keys/k?wait=true", "/v2/members", "/v2/stats/self"],
    '"/debug"': ["/debug/watchers"],
    "gateway::kOpenApiPath": ["/openapi.json"], "ui::page_paths()": ["/ui"], "ui::kMembersPath": ["/ui/members"],
}
HTTP_WRITES = ["PUT /v2/keys/a", "POST /v2/keys/q", "DELETE /v2/keys/a", "POST /v2/members", "DELETE /v2/members/1"]
AGENT_WRITES = ["POST /local/services", *(f"PUT /local/services/a/{action}" for action in ("drain", "pass", "fail")),
                "DELETE /local/services/a/drain", "DELETE /local/services/a", "PUT /local/host/drain", "DELETE /local/host/drain"]
REFUSED = r"permission denied|user name is empty|invalid auth token"
Server = cluster.Member | cluster.Proxy


def get_paths() -> list[str]:
    source = "".join((cluster.ROOT / name).read_text() for name in ("member/admin/router.cc", "proxy/router.cc"))
    rows = [row.split(",") for row in re.findall(r"^ {6}\{\{\{?(.+?)\}?,\s+k[A-Z]", source, re.MULTILINE | re.DOTALL)]
    paths = {path for row in rows for path in EXAMPLES.get(row[0], [each.strip('" \n') for each in row])}
    assert len(rows) > 25 and all(path.startswith("/") for path in paths), paths
    return sorted(paths)


def head_of(server: Server, method: str, path: str, headers: dict[str, str]) -> http.client.HTTPResponse:
    with contextlib.closing(http.client.HTTPConnection(server.endpoint, timeout=20)) as connection:
        connection.request(method, path, None, headers)
        return connection.getresponse()


class Routes(RestCase):
    def deploy(self, *flags: str) -> list[tuple[Server, pathlib.Path]]:
        logs = [self.scratch() / name for name in ("member", "proxy", "mirror")]
        self.admin = self.users(f"--audit-log={logs[0]}", "--enable-v2", *flags)
        self.admin.put("/k", "v" * 2000)
        proxies = [self.proxy(self.admin.etcd.endpoints, f"--audit-log={log}", "--enable-v2", f"--user=root:{PASSWORD}", flag)
                   for log, flag in zip(logs[1:], ("--mirror-by-use=false", "--mirror=/"), strict=True)]
        self.wait_for_mirror(proxies[1], '"guarded"')
        return list(zip([self.admin.member, *proxies], logs, strict=True))

    def test_no_shared_cache_may_store_an_authenticated_get(self) -> None:
        for server, _ in self.deploy()[:2]:
            token = login(server, "root")["authorization"]
            for headers in (basic("root"), {"Grpc-Metadata-Token": token, "Accept-Encoding": "gzip"},
                            {"Cookie": f"token={token}", "Accept": "text/event-stream"}, {"Authorization": token, "If-None-Match": "*"}):
                for path in get_paths():
                    for method in ("GET", "HEAD"):
                        found = head_of(server, method, path.replace("300ms", "1ms"), headers).headers
                        self.assertIn(found.get_all("Cache-Control"), (["no-store"], ["private, no-cache"]), (path, headers))
                        self.assertRegex(found["Date"], r"^\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT$")
                        if found["Cache-Control"] != "no-store":
                            self.assertEqual(", ".join(found.get_all("Vary", [])), "accept-encoding, origin", path)
            answer = support.curl("--http2-prior-knowledge", "-H", "Cookie: a=b", "-H", f"Cookie: token={token}",
                                  f"{server.endpoint}/v3/watch?key=/k&start_revision=1")
            self.assertIn('"events"', answer[2], "the token is in the second Cookie field")

    def expect_line(self, log: pathlib.Path, offset: int, text: str, what: object) -> None:
        wait_for(lambda: re.search(text, log.read_text()[offset:]), f"a line with {text} in the log of the {log.name} for {what}", 10)

    def test_every_rpc_that_changes_something_or_is_refused_has_a_line(self) -> None:
        rows = re.findall(r'\{\.path = "(/\w+\.(\w+/\w+))"(.*?)\}', (cluster.ROOT / "etcd/rpcs.cc").read_text(), re.DOTALL)
        self.assertGreater(len(rows), 50)
        key, lease = b"\x0a\x02/k", b"\x10\x01"  # the lease does not exist, so nothing waits
        bodies = {"KV/Txn": b"\x12\x06\x12\x04" + key, "Watch/Watch": b"\x0a\x04" + key, "Maintenance/Alarm": b"\x08\x02",
                  "Lock/Lock": key + lease, "Election/Campaign": key + lease, "Election/Observe": key,
                  **{f"KV/{name}": key for name in ("Range", "RangeStream", "Put", "DeleteRange")}}
        for server, log in self.deploy():
            self.admin.put("/k/1", "the leader that Observe reports")
            channel, expected = self.client(server.endpoint).channel, []
            for user in ("guest", "(unknown)", "root"):
                token = {"authorization": "expired.1"} if user == "(unknown)" else login(server, user)
                for path, method, row in sorted(rows, key=lambda row: row[1] == "Auth/AuthDisable"):
                    try:
                        outcome = str(next(channel.unary_stream(path)(bodies.get(method, b""), 20, list(token.items())), ""))
                    except RpcError as error:
                        outcome = error.details()
                    if "repeatable" not in row or method.endswith(("Pause", "Resume")) or re.search(REFUSED, outcome):
                        expected.append((method, user))
            self.admin.enabled = False
            self.admin.switch(True)
            self.assertGreater(len(expected), 100)
            for method, user in expected:
                logged(log, method=method, user=user)

    def test_every_http_change_and_refusal_has_a_line(self) -> None:
        for server, log in self.deploy():
            callers: list[dict[str, str]] = [login(server, "root"), basic("guest"), basic("root", "wrong"), {}]
            for headers in callers:
                for line in [*HTTP_WRITES, *(AGENT_WRITES if log.name != "member" else []), "PUT /v3/key?key=/a", "DELETE /v3/key?key=/a"]:
                    offset = len(log.read_text())
                    body = {"name": "a", "check": {"ttl": "1m"}} if line.startswith("POST") else None
                    method, path = line.split()
                    request(server, method, path, body, headers)
                    self.expect_line(log, offset, '"/a"|authentication failed' if "/v3/" in line else f'"{line}"', headers)
                for path in get_paths() if "authorization" not in headers else []:
                    offset = len(log.read_text())
                    response = request(server, "GET", path, None, headers)
                    if response.status in (401, 403) or re.search(REFUSED, response.data[:400].decode()):
                        self.expect_line(log, offset, f'"result":"40.|authentication failed|{REFUSED}', (path, headers))

    def test_a_client_can_neither_hide_a_line_nor_claim_a_user(self) -> None:
        for server, log in self.deploy()[:2]:
            self.expect(401, server, "DELETE", f"/v3/key?key=/{log.name}", None, {"Grpc-Metadata-X-Gatehouse-Attempt": "1"})
            logged(log, f"/{log.name}", user="")
            for method, path in (("PUT", "/v2/keys/a"), ("GET", "/usage/du")):
                for password, user in ((PASSWORD, "guest"), ("wrong", "")):
                    request(server, method, path, None, basic("guest", password))
                    logged(log, method=f"{method} {path}", user=user)
        with self.assertRaises(RpcError):
            self.client(server.endpoint).channel.unary_unary("/etcdserverpb.KV/Put")(b"\x0a\x02/g", 20, [("x-gatehouse-attempt", "1")])
        logged(log, "/g")

    def check_basic(self, *flags: str) -> None:
        servers = self.deploy(*flags)
        for server, log in servers:  # the lines of the deployment come before this one
            self.expect(204, server, "PUT", "/v3/key?key=/start", None, login(server, "root"))
            logged(log, "/start")
        offsets = [len(lines_of(log)) for _, log in servers]
        for server, _ in servers:
            for n, line in enumerate(("GET /v3/key?key=/k", "GET /v3/key?key=/k&serializable", "PUT /v3/key?key=/a&ttl=60",
                                      "GET /v3/watch?key=/k&start_revision=1", "PUT /v2/keys/a", "POST /v3/lease/leases")):
                password = f"{server.endpoint}-{n}"  # makes each request a first one
                self.admin.as_root("auth/user/changepw", name="app", password=password)
                method, path = line.split()
                self.assertLess(request(server, method, path, None, basic("app", password)).status, 300, line)
        self.admin.as_root("auth/user/changepw", name="app", password=PASSWORD)
        for _ in range(3):  # the cached token is revoked each time
            self.expect(204, self.admin.member, "PUT", "/v3/key?key=/a", None, basic("app"))
            self.admin.as_root("auth/user/changepw", name="app", password=PASSWORD)
        for (server, log), offset in zip(servers, offsets, strict=True):
            self.expect(204, server, "PUT", "/v3/key?key=/end", None, basic("app"))
            logged(log, "/end", result="OK")
            refusals = [line for line in lines_of(log)[offset:] if re.search(REFUSED, line.get("error", ""))]
            self.assertEqual(refusals, [], log.name)
        for server, log in servers:
            self.expect(401, server, "GET", "/v3/key?key=/k", None, {"Authorization": "Basic " + b64("only-a-password")})
            self.expect(401, server, "GET", "/v3/key?key=/forged", None, {"Authorization": "a.1", "Grpc-Metadata-X-Gatehouse-Attempt": "1"})
            logged(log, "/forged", result="Unauthenticated")
            self.assertTrue(matching(log, method="Auth/Authenticate", result="InvalidArgument"))
            self.assertNotIn("only-a-password", log.read_text() + self.admin.member.log())

    def test_basic_logs_neither_a_false_refusal_nor_a_password(self) -> None:
        self.check_basic()

    def test_the_same_with_jwts(self) -> None:
        key = self.scratch() / "jwt.key"
        key.write_text("k" * 32)
        self.check_basic(f"--auth-token=jwt,priv-key={key},sign-method=HS256")


if __name__ == "__main__":
    support.main()
