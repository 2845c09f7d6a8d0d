#!/usr/bin/env tests/python
"""A member and a proxy among strangers: limits, requests hidden in others, pages of the web, and secrets.

    strangers_test.py [--proxy PROGRAM] [TEST]
"""

import http.client
import json
import os
import pathlib
import re
import resource
import struct
import subprocess

from tests.e2e import h2, support
from tests.e2e.support import Case, connect, read_all
from tests.lib import certificates, cluster, etcd_grpc
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_rest import b64, request, try_post

MEMBER = os.environ.get("GATEHOUSE_MEMBER", cluster.OURS)
PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/reference/security.md"
COUNTS = "gatehouse_limits_reached_total"
FIREFOX = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
BROWSERS = ("--host-whitelist=127.0.0.1,good.example", "--cors=http://good.example:80")


class Server:
    """A member, or a proxy before one: what a stranger sees of both is the same."""

    def __init__(self, case, kind, *flags, tls=None):
        self.name = kind
        directory = case.scratch()
        self.member = cluster.EtcdCluster(1, directory / "member", flags if kind == "member" else (), kind=MEMBER,
                                          tls=tls if kind == "member" else None).start()
        case.addCleanup(self.member.stop)
        self.daemon = self.member.members[0]
        self.port = int(self.daemon.endpoint.rpartition(":")[2])
        if kind == "proxy":
            if tls:
                flags = (*flags, f"--cert-file={tls.cert}", f"--key-file={tls.key}")
            self.daemon = case.proxy(self.member.endpoints, f"--metrics-addr=http://127.0.0.1:{(port := cluster.free_port())}", *flags)
            self.port, self.metrics_port, self.page = self.daemon.port, port, "/proxy/metrics"
        else:
            self.metrics_port, self.page = self.port, "/metrics"

    def reached(self):
        """{limit: how often it has acted}"""
        samples = support.metrics(self.metrics_port, self.page)
        return {re.search('limit="(.*)"', name)[1]: value for name, value in samples.items() if name.startswith(COUNTS)}


def documented_limits():
    """The names in the first column of the table of limits."""
    table = PAGE.read_text().partition("\n## Limits\n")[2].partition("\n## ")[0]
    return set(re.findall(r"^\| `(\w+)` \|", table, re.MULTILINE))


class Strangers(Case):
    def each(self, *flags):
        for kind in ("member", "proxy"):
            yield Server(self, kind, *flags)

    def assert_counts(self, server, limit, offend):
        before = server.reached()[limit]
        offend()
        wait_for(lambda: server.reached()[limit] > before, f"{server.name} to count {limit}")

    def h2(self, server):
        sock = connect(server.port)
        self.addCleanup(sock.close)
        return h2.Connection(sock)

    def test_each_limit_has_a_name_a_line_and_a_count(self):
        for server in self.each("--max-concurrent-streams=3"):
            self.assertEqual(set(server.reached()), documented_limits())
            self.assertEqual(set(server.reached().values()), {0.0}, "a limit has acted on nobody")

            def send(data, server=server):
                with connect(server.port) as sock:
                    sock.sendall(data)
                    return read_all(sock)

            def post(path, body, server=server):
                connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
                connection.request("POST", path, body)
                status = connection.getresponse().status
                connection.close()
                return status

            def too_many_streams(server=server):
                client = self.h2(server)
                client.send(b"".join(h2.request(stream, "POST", "/v3/kv/range", end=False) for stream in range(1, 21, 2)))
                self.assertIsNotNone(client.read_until(h2.RST_STREAM))

            def too_large_message(server=server):
                client = self.h2(server)
                head = h2.request(1, "POST", "/etcdserverpb.KV/Put", [("content-type", "application/grpc"), ("te", "trailers")], end=False)
                client.send(head + h2.frame(h2.DATA, 0, 1, b"\0" + struct.pack(">I", 1 << 30)))
                client.read_until(h2.HEADERS)

            def flood(server=server):
                client = self.h2(server)
                client.send(h2.frame(h2.SETTINGS) * 5000)
                client.read_until(h2.GOAWAY)

            self.assert_counts(server, "header_bytes", lambda: send(b"GET / HTTP/1.1\r\nHost: x\r\nX: " + b"a" * 100_000 + b"\r\n\r\n"))
            self.assert_counts(server, "header_bytes", lambda: send(b"GET /" + b"a" * 100_000 + b" HTTP/1.1\r\nHost: x\r\n\r\n"))
            self.assert_counts(server, "streams", too_many_streams)
            self.assert_counts(server, "frames", flood)
            self.assert_counts(server, "request_bytes", too_large_message)
            self.assert_counts(server, "request_bytes", lambda: self.assertEqual(post("/v3/kv/put", b"x" * (16 << 20)), 429))
            self.assert_counts(server, "json_depth", lambda: self.assertEqual(post("/v3/kv/txn", '{"success":[{"request_txn":' * 200), 400))
            if server.name == "member":
                self.assert_counts(server, "operations", lambda: self.assertEqual(
                    post("/v3/kv/txn", json.dumps({"compare": [{"key": "YQ=="}] * 129})), 400))

    def test_limits_of_time(self):
        made = certificates.make(self.scratch())
        for server in self.each("--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=1s"):
            client = self.h2(server)  # answers no PING
            self.assert_counts(server, "keepalive_time", lambda client=client: read_all(client.sock))
        proxy = Server(self, "proxy", tls=made)
        with connect(proxy.port, 25) as silent:
            self.assert_counts(proxy, "handshake_time", lambda: read_all(silent))

    def test_connections_beyond_the_descriptors(self):
        if os.geteuid() != 0:
            self.skipTest("only root can count the descriptors of a server")
        for server in self.each():
            pid = server.daemon.process.pid
            used = len(os.listdir(f"/proc/{pid}/fd"))
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (used + 20, used + 20))
            held = []

            def fill(server=server, held=held):
                held += [connect(server.port) for _ in range(40)]
                self.assert_logs(server.daemon, "not accepting connections for a moment")
                for sock in held:
                    sock.close()
            self.assert_counts(server, "connections", fill)

    def start_logins(self, count, password, cost):
        server = Server(self, "member", f"--bcrypt-cost={cost}")
        for path, body in (("user/add", {"name": "root", "password": "p"}), ("role/add", {"name": "root"}),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            self.assertEqual(try_post(server.port, f"/v3/auth/{path}", body)[0], 200)
        calls = []
        for _ in range(count // 500):
            client = etcd_grpc.Client(server.daemon.endpoint)
            self.addCleanup(client.close)
            log_in = client.channel.unary_unary("/etcdserverpb.Auth/Authenticate")
            calls += [log_in.future(etcd_grpc.message(f1="root", f2=password), timeout=120) for _ in range(500)]
        return server, calls

    def test_a_burst_of_logins_is_served(self):
        """Go's client logs in once for each stream that it opens."""
        _, calls = self.start_logins(500, "p", cost=6)
        self.assertEqual({call.code().name for call in calls}, {"OK"})

    def test_logins_that_wait(self):
        """Comparing a password is slow on purpose, and only 8,192 logins may wait for it."""
        server, _calls = self.start_logins(9000, "no", cost=13)
        wait_for(lambda: server.reached()["waiting"] > 0, "a login to be refused")
        self.assertEqual(cluster.http_get(server.port, "/livez")[0], 200)

    def test_no_request_hides_in_another(self):
        """Where two programs may disagree about the end of a request, the second could see one that the first did not: all such
        are refused, and what follows is not read (CWE-444)."""
        body = b'{"key":"%s","value":"MQ=="}' % b64("hidden").encode()
        hidden = b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        chunked = b"0\r\n\r\n" + hidden
        for server in self.each():
            for fields, rest in (
                    (b"Content-Length: 5\r\nTransfer-Encoding: chunked", chunked),
                    (b"Transfer-Encoding: chunked\r\nContent-Length: 5", chunked),
                    (b"Content-Length: 0\r\nContent-Length: %d" % len(hidden), hidden),
                    (b"Content-Length: 0, %d" % len(hidden), hidden),
                    (b"Content-Length: +0", hidden), (b"Content-Length: 0x0", hidden), (b"Content-Length:\x0b0", hidden),
                    (b"Content-Length : 0", hidden),
                    (b"Transfer-Encoding: xchunked", chunked), (b"Transfer-Encoding: chunked, identity", chunked),
                    (b"Transfer-Encoding : chunked", chunked), (b"Transfer-Encoding:\x0bchunked", chunked),
                    (b"Transfer-Encoding: identity\r\nTransfer-Encoding: chunked\r\nContent-Length: 5", chunked),
                    (b"X: a\r\n Transfer-Encoding: chunked", chunked), (b"X: a\nTransfer-Encoding: chunked", chunked),
                    (b"X: a\rTransfer-Encoding: chunked", chunked), (b"X: a\0\r\nTransfer-Encoding: chunked", chunked),
                    (b"Transfer-Encoding: chunked", b"0x0\r\n\r\n" + hidden), (b"Transfer-Encoding: chunked", b"0\n\n" + hidden),
                    (b"Transfer-Encoding: chunked", b"1\r\nab\r\n0\r\n\r\n" + hidden)):
                with self.subTest(fields, server=server.name), connect(server.port) as sock:
                    sock.sendall(b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\n" + fields + b"\r\n\r\n" + rest)
                    answer = read_all(sock)
                    self.assertRegex(answer[:12], rb"HTTP/1.1 (400|413|501)", answer)
                    self.assertEqual(answer.count(b"HTTP/1.1 "), 1, answer)
            self.assertNotIn("kvs", support.get(server.port, "hidden")[1])

    def test_lines_in_fields_of_http2(self):
        """What HTTP/2 can carry and HTTP/1 cannot goes no further."""
        for server in self.each():
            for fields in ([("x", "a\r\nGrpc-Metadata-Token: t")], [("x\r\ny", "a")], [("transfer-encoding", "chunked")],
                           [("content-length", "5")], [(":path", "/v3/kv/put")]):
                with self.subTest(fields, server=server.name):
                    client = self.h2(server)
                    client.send(h2.request(1, "POST", "/v3/kv/range", more=fields))
                    got = client.read_until(h2.RST_STREAM)
                    self.assertIsNotNone(got, "the request was taken")

    def ask(self, server, host, origin, method="POST", more=()):
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
        headers = {"Host": f"{host}:{server.port}", "Content-Type": "text/plain", **dict(more)}
        if origin:
            headers["Origin"] = origin
        connection.request(method, "/v3/kv/put", json.dumps({"key": b64("page"), "value": b64("1")}), headers)
        status = connection.getresponse().status
        connection.close()
        return status

    def test_pages_of_the_web(self):
        """DNS rebinding, requests across sites, and WebSockets, which browsers let every page open."""
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
        for server in self.each(*BROWSERS):
            self.assertEqual(self.ask(server, "evil.example", "http://evil.example"), 421)
            self.assertEqual(self.ask(server, "127.0.0.1", "http://evil.example"), 403)
            self.assertEqual(self.ask(server, "127.0.0.1", "null"), 403)
            self.assertEqual(self.ask(server, "127.0.0.1", "http://evil.example", "GET", upgrade), 403)
            self.assertNotIn("kvs", support.get(server.port, "page")[1])
            for origin in ("http://good.example:80", f"http://127.0.0.1:{server.port}", None):
                self.assertEqual(self.ask(server, "127.0.0.1", origin), 200, origin)
        for server in self.each("--cors=*", "--host-whitelist=*"):
            self.assertEqual(self.ask(server, "any.example", "http://other.example"), 200)

    def test_other_sites_are_refused_by_default(self):
        browser = {"User-Agent": FIREFOX}
        for server in self.each():
            for method in ("POST", "OPTIONS"):
                self.assertEqual(self.ask(server, "127.0.0.1", "http://other.example", method), 403)
            for kind in ("text/plain", "application/grpc"):
                self.assertEqual(self.ask(server, "other.example", None, more=browser | {"Content-Type": kind}), 421)
            self.assertNotIn("kvs", support.get(server.port, "page")[1])
            self.assertEqual(self.ask(server, "localhost", f"http://localhost:{server.port}", more=browser), 200)
            self.assertEqual(self.ask(server, "other.example", None), 200, "a client that is not a browser")
            peer_port = f"{server.member.members[0].peer_url}/members"
            self.assertEqual([support.curl(peer_port, "-A", agent)[1] for agent in ("Go-http-client/1.1", FIREFOX)],
                             ["1.1 200", "1.1 403"])

    def test_other_programs_may_use_any_name_for_loopback(self):
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                   "Sec-WebSocket-Key": "A" * 22 + "=="}
        for server in self.each():
            library = upgrade | {"Host": "etcd.example", "Origin": "http://etcd.example"}  # as Python's websocket-client
            self.assertEqual(request(server.daemon, "GET", "/v3/watch", None, library).status, 101)
            self.assertEqual(request(server.daemon, "GET", "/v3/watch", None, library | {"User-Agent": FIREFOX}).status, 421)
            monitor = {"Host": "etcd.example", "User-Agent": "Mozilla/5.0 (compatible; monitor/2.0)"}
            self.assertEqual(request(server.daemon, "GET", "/health", None, monitor).status, 200)

    def test_the_own_page_is_told_which_header_its_reverse_proxy_lacks(self):
        without_tls = {"User-Agent": FIREFOX, "Origin": "http://front.example", "Content-Type": "application/json"}
        with_tls = without_tls | {"Origin": "https://front.example:443", "Host": "front.example", "Sec-Fetch-Site": "same-origin"}
        for server in self.each():
            for page, status, name, value in ((without_tls, 403, "X-Forwarded-Host", "front.example"),
                                              (with_tls, 421, "X-Forwarded-For", "192.0.2.1")):
                for connection in ({}, {"Connection": "close"}):
                    refused = request(server.daemon, "POST", "/v3/kv/put", {"key": b64("page")}, page | connection)
                    self.assertEqual((refused.status, name in refused.data.decode()), (status, True), refused.data)
                accepted = request(server.daemon, "POST", "/v3/kv/put", {"key": b64("page")}, page | {name: value})
                self.assertEqual(accepted.status, 200)

    def test_another_site_may_link_to_a_key_but_not_embed_it(self):
        navigation = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}
        for server in self.each():
            request(server.daemon, "PUT", "/v3/key?key=there", "1")
            for destination, statuses in (("document", [200, 404]), ("object", [403, 403]), ("iframe", [403, 403])):
                headers = navigation | {"Sec-Fetch-Dest": destination}
                found = [request(server.daemon, "GET", f"/v3/key?key={key}", None, headers).status for key in ("there", "no")]
                self.assertEqual(found, statuses, destination)

    def test_revoked_certificates_on_both_ports(self):
        """With --listen-client-http-urls there is one for gRPC and one for all else (GHSA-3wh4-j44w-pg92)."""
        directory = self.scratch()
        good = certificates.make(directory)
        revoked = certificates.make(directory / "revoked", authority=good)
        serial = subprocess.run(["openssl", "x509", "-in", revoked.cert, "-noout", "-serial"], check=True, capture_output=True, text=True)
        (directory / "index").write_text(f"R\t400101000000Z\t260101000000Z\t{serial.stdout.strip().partition('=')[2]}\tunknown\t/O=x\n")
        (directory / "config").write_text(f"[ca]\ndefault_ca = c\n[c]\ndatabase = {directory}/index\ndefault_md = sha256\ndefault_crl_days = 9\n")
        subprocess.run(["openssl", "ca", "-gencrl", "-config", directory / "config", "-cert", good.ca, "-keyfile", directory / "ca-key.pem",
                        "-out", directory / "crl.pem"], check=True, capture_output=True)
        ports = [cluster.free_port() for _ in range(3)]
        (directory / "data").mkdir(mode=0o755)
        member = self.daemon(cluster.server_binary(MEMBER), f"--data-dir={directory}/data", f"--listen-client-urls=https://127.0.0.1:{ports[0]}",
                             f"--advertise-client-urls=https://127.0.0.1:{ports[0]}", f"--listen-client-http-urls=https://127.0.0.1:{ports[1]}",
                             f"--listen-peer-urls=http://127.0.0.1:{ports[2]}", f"--initial-advertise-peer-urls=http://127.0.0.1:{ports[2]}",
                             f"--initial-cluster=default=http://127.0.0.1:{ports[2]}", f"--cert-file={good.cert}", f"--key-file={good.key}",
                             "--client-cert-auth", f"--trusted-ca-file={good.ca}", f"--client-crl-file={directory}/crl.pem", name="member")
        self.assert_logs(member, "ready to serve client requests", 30)
        self.assert_logs(member, "others on this host may read the data directory")  # CVE-2020-15113
        for port in ports[:2]:
            for client in (good, revoked):
                request = ("--http2", "--cacert", good.ca, "--cert", client.cert, "--key", client.key, f"https://127.0.0.1:{port}/health")
                self.assertEqual(support.curl(*request)[0] == 0, client is good, port)
                # Under TLS 1.3, mbed TLS sends an alert that the client cannot decrypt.
                code, _, _, error = support.curl("--tls-max", "1.2", *request)
                self.assertEqual((code == 0, "certificate revoked" in error), (client is good, client is revoked), (port, error))
        self.assert_logs(member, "tls: certificate is revoked")

    def test_secrets_stay_inside(self):
        """Passwords and tokens: not in a log at its most talkative, not on a page, not where `ps` looks, in no core file."""
        member = Server(self, "member", "--bcrypt-cost=4", "--log-level=debug", "--enable-pprof",
                        "--initial-cluster-token=founding-token")
        port = member.port
        for path, body in (("user/add", {"name": "root", "password": "s3cret-root"}), ("role/add", {"name": "root"}),
                           ("user/grant", {"user": "root", "role": "root"}), ("enable", {})):
            self.assertEqual(try_post(port, f"/v3/auth/{path}", body)[0], 200)
        proxy = self.proxy(member.member.endpoints, "--user=root:s3cret-root", "--mirror=*", "--debug", "--experimental-enable-grpc-logging")
        ctl = subprocess.Popen([GATEHOUSECTL, f"--endpoints={proxy.endpoint}", "--user", "root:s3cret-root", "watch", "a"], stdout=subprocess.PIPE)
        self.addCleanup(ctl.stdout.close)
        self.addCleanup(ctl.wait)
        self.addCleanup(ctl.kill)
        wait_for(lambda: "root:xxx" in pathlib.Path(f"/proc/{ctl.pid}/cmdline").read_text(), "the tool to hide its password", 10)
        tokens = []
        for each in (port, proxy.port):
            status, answer = try_post(each, "/v3/auth/authenticate", {"name": "root", "password": "s3cret-root"})
            self.assertEqual(status, 200, answer)
            tokens.append(answer["token"])
            self.assertEqual(try_post(each, "/v3/auth/authenticate", {"name": "root", "password": "s3cret-wrong"})[0], 400)
            connection = http.client.HTTPConnection("127.0.0.1", each, timeout=20)
            for path, body in (("kv/range", {"key": "YQ=="}), ("auth/user/add", {"name": f"u{each}", "password": "s3cret-new"}),
                               ("auth/user/changepw", {"name": f"u{each}", "password": "s3cret-other"}),
                               ("auth/user/add", {"name": f"n{each}", "password": "s3cret-none", "options": {"no_password": True}})):
                connection.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": tokens[-1]})
                answer = connection.getresponse()
                self.assertEqual(answer.status, 200, answer.read())
                answer.read()
            connection.close()
        seen = {"member's log": member.daemon.log(), "proxy's log": proxy.log()}
        for daemon, its_port, pages in ((member.daemon, port, ("/metrics", "/debug/vars", "/debug/requests")),
                                        (proxy, proxy.port, ("/proxy/metrics", "/debug/", "/debug/connections"))):
            for page in pages:
                seen[f"{daemon.name}{page}"] = cluster.http_get(its_port, page)[1].decode(errors="replace")
            seen[f"{daemon.name} in ps"] = pathlib.Path(f"/proc/{daemon.process.pid}/cmdline").read_text()
        seen["gatehousectl in ps"] = pathlib.Path(f"/proc/{ctl.pid}/cmdline").read_text()
        for file in (member.daemon.data_dir / "member").rglob("*"):
            if file.is_file():
                seen[str(file)] = file.read_bytes().decode("latin-1")
        self.assertIn("--initial-cluster-token=xxx", seen[f"{member.daemon.name}/debug/vars"])
        for where in (f"{member.daemon.name} in ps", "member's log"):
            self.assertNotIn("founding-token", seen[where], where)
        self.assertIn("--user=root:xxx", seen["proxy in ps"].replace("\0", " "))
        for where, text in seen.items():
            for secret in ("s3cret", *([] if "/member/" in where else tokens)):
                self.assertNotIn(secret, text, where)
        for daemon in (member.daemon, proxy):
            # What may not be dumped belongs to root in /proc, whoever runs it: see proc(5) on dumpable.
            self.assertEqual(os.stat(f"/proc/{daemon.process.pid}/environ").st_uid, 0)
        for directory in (member.daemon.data_dir, member.daemon.data_dir / "member", member.daemon.data_dir / "member/wal"):
            self.assertEqual(directory.stat().st_mode & 0o777, 0o700, directory)


if __name__ == "__main__":
    support.main()
