#!/usr/bin/env tests/python
"""Health checks and the cluster's list of services.    service_checks_test.py [--proxy PROGRAM] [TEST]"""

import http.server
import json
import os
import pathlib
import ssl
import threading

from tests.e2e import support
from tests.e2e.host_agent import FAST, AgentCase
from tests.lib import certificates, cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for


class Health(http.server.BaseHTTPRequestHandler):
    """The body differs every time, and ends when the connection closes."""

    def do_GET(self):
        self.server.requests.append((self.path, self.headers["host"], self.headers["x-token"]))
        self.send_response(self.server.status)
        self.end_headers()
        self.wfile.write(b"request %d\n" % len(self.server.requests))

    def log_message(self, *_):
        pass


class Checks(AgentCase):
    def web(self, status=200, tls=None):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Health)
        server.status, server.requests = status, []
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tls.cert, tls.key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def test_https(self):
        made = certificates.make(self.scratch(), "DNS:web.test")
        web, late = self.web(tls=made), self.scratch() / "ca.pem"
        good = {"ca-file": str(made.ca), "server-name": "web.test"}
        checks = {"good": good, "name": {"ca-file": str(made.ca)}, "roots": {"server-name": "web.test"},
                  "skip": {"insecure-skip-verify": True}, "late": {**good, "ca-file": str(late)}}
        services = [{"name": name, "port": web.server_port, "check": {**FAST, "interval": "1s", "https": f"/{name}", **check}}
                    for name, check in checks.items()]
        self.agent(services)
        states = {"good": "healthy", "name": "failing", "roots": "failing", "skip": "healthy"}
        reasons = self.expect(**states, late="failing")
        self.assertIn("certificate", reasons["name"])
        self.assertIn("certificate", reasons["roots"])
        self.assertIn(str(late), reasons["late"])
        self.assertIn(("/good", f"web.test:{web.server_port}", None), web.requests)
        code, out, err = cluster.command(support.PROXY, "--check-config", self.config(services=services))
        self.assertEqual((code, str(late) in out + err), (1, True))
        late.symlink_to(made.ca)
        self.expect(**states, late="healthy")

    def test_a_url_is_requested_as_it_says(self):
        web, proxy = self.web(404), self.agent([])
        self.ctl("service", "add", "web", "--port=1", f"--check=http://127.0.0.1:{web.server_port}/healthz", "--interval=100ms",
                 f"--proxy={proxy.endpoint}")
        self.assertIn("404", self.expect(web="failing")["web"])
        self.assertEqual(web.requests[0][:2], ("/healthz", f"127.0.0.1:{web.server_port}"))

    def test_grpc_over_tls_with_a_client_certificate(self):
        if os.geteuid() != 0:
            self.skipTest("client certificates are taken only from files of root")
        made = certificates.make(self.scratch(), "DNS:api.test")
        server = self.proxy([self.member], f"--cert-file={made.cert}", f"--key-file={made.key}", f"--trusted-ca-file={made.ca}")
        anonymous = {**FAST, "interval": "5s", "grpc": "", "tls": True, "ca-file": str(made.ca), "server-name": "api.test"}
        good = {**anonymous, "cert-file": str(made.cert), "key-file": str(made.key), "headers": {"x-token": "1"}}
        self.agent([{"name": name, "port": server.port, "check": check} for name, check in
                    (("good", good), ("anonymous", anonymous), ("name", {**good, "server-name": "other.test"}))])
        self.expect(good="healthy", anonymous="failing", name="failing")

    def test_several_checks_and_no_writes_at_rest(self):
        web = self.web(401)
        admin = {**FAST, "name": "admin", "http": "/", "port": web.server_port, "status": [401, "204-206"],
                 "headers": {"Host": "web.test", "X-Token": "a, b"}}
        proxy = self.agent([{"name": "web", "instance": "a", "port": self.member_port, "tags": ["eu"], "checks": [FAST, admin]}])
        self.expect(web="healthy")
        self.assertEqual(web.requests[0], ("/", "web.test", "a, b"))
        web.status = 200
        self.assertRegex(self.expect(web="failing")["web"], r"^admin: .*HTTP 200$")
        self.assertNotIn("request", self.admin("get --prefix /skydns-status/"), "the body stays on the host")
        self.assertEqual(self.admin("get --prefix /skydns/"), "")
        index, seen = self.raft_index(), len(web.requests)
        self.assertGreater(index, 0)
        wait_for(lambda: len(web.requests) > seen + 5, "more checks")
        self.assertEqual(self.raft_index(), index)

        self.ctl("service", "drain", "web", "--reason=a&b +\x1b", f"--proxy={proxy.endpoint}")
        self.expect(web="drained")
        row = f'web.cluster.local, a, 127.0.0.1:{self.member_port}, drained, eu, "a&b +\\x1b"\n'
        for server in (f"--proxy={proxy.endpoint}", f"--endpoints={self.member}"):
            self.assertEqual(self.ctl("service", "list", "--cluster", "--service=web", "--tag=eu", server), row)
            self.assertEqual(self.ctl("service", "list", "--cluster", "--state=healthy,failing", server), "")
        self.assertEqual(self.fetch(proxy.port, "/cluster/services?sevrice=web")[0], 400)
        web.status = 205
        self.ctl("service", "resume", "web", f"--proxy={proxy.endpoint}")
        self.expect(web="healthy")
        wait_for(lambda: self.admin("get --prefix /skydns-status/") == "", "the status record to be deleted")

    def test_resume_ignores_checks_of_the_previous_process(self):
        web = self.web()
        proxy = self.agent([{"name": "web", "port": web.server_port, "check": {**FAST, "http": "/", "fall": 100}}])

        def service(*words):
            return cluster.command(GATEHOUSECTL, "service", *words, "web", f"--proxy={proxy.endpoint}")

        self.expect(web="healthy")
        self.assertEqual(service("drain")[0], 0)
        web.status = 503
        code, _, err = service("resume")
        self.assertEqual(code, 0)
        self.assertIn("once its checks pass", err)
        code, out, err = service("resume", "--wait", "--command-timeout=2s")
        self.assertEqual((code, out), (1, ""))
        self.assertIn("HTTP 503", err)
        self.assertEqual(self.admin("get --prefix /skydns/"), "")
        threading.Timer(0.5, setattr, (web, "status", 200)).start()
        self.assertEqual(service("resume", "--wait")[0], 0)
        self.assertIn("/web/", self.admin("get --prefix /skydns/"))

    def test_resume_uses_the_declaration_that_was_just_saved(self):
        directory, healthy, broken = pathlib.Path(self.scratch()), self.web(), self.web()
        broken.status = 503
        proxy = self.agent([], f"--services-dir={directory}")

        def deploy(web, *flags):
            declaration = {"name": "web", "port": 80, "check": {**FAST, "http": "/", "port": web.server_port, "fall": 100}}
            (directory / "web.json").write_text(json.dumps({"services": [declaration]}))
            return cluster.command(GATEHOUSECTL, "service", "resume", "web", "--wait", f"--proxy={proxy.endpoint}", *flags)

        self.assertEqual(deploy(healthy)[0], 0)
        code, _, err = deploy(broken, "--command-timeout=4s")
        self.assertEqual(code, 1)
        self.assertIn("HTTP 503", err)

    def test_ttl_check(self):
        proxy = self.agent([], "--services-linger=0s")

        def service(*words):
            return self.ctl("service", *words, f"--proxy={proxy.endpoint}")

        service("add", "job", "--check=ttl:5m")
        self.assertIn("no heartbeat yet", self.expect(job="failing")["job"])
        service("pass", "job")
        self.expect(job="healthy")
        proxy.stop()
        proxy.start()
        self.expect(job="healthy")
        service("fail", "job", "--reason=disk full")
        self.assertIn("disk full", self.expect(job="failing")["job"])
        service("pass", "job")
        self.expect(job="healthy")
        service("add", "job", "--check=ttl:100ms")
        self.assertIn("no heartbeat within 100ms", self.expect(job="failing")["job"])
        service("add", "job", "--check=none")
        self.assertIn("has no TTL check", self.fetch(proxy.port, "/local/services/job/pass", "-XPUT")[1]["message"])

    def test_heartbeats_need_write_permission_but_no_writes_and_no_cluster(self):
        self.enable_auth()
        proxy = self.agent([{"name": "job", "check": {"ttl": "5m"}}], "--user=host:pw", "--threads=1")

        def beat(*options):
            return self.fetch(proxy.port, "/local/services/job/pass", "-XPUT", *options)[0]

        self.assertEqual(beat("-u", "host:pw"), 200)
        self.assertEqual(beat("-u", "reader:pw"), 403)
        self.assertNotEqual(beat(), 200)
        self.expect(job="healthy")
        index = self.raft_index()
        self.assertEqual([beat("-u", "host:pw") for _ in range(5)], [200] * 5)
        self.assertEqual(self.raft_index(), index)
        self.assertEqual(support.total(support.metrics(proxy.port), "gatehouse_proxy_mirrors_made_total"), 0)
        self.etcd.members[0].pause()
        self.addCleanup(self.etcd.members[0].resume)
        self.assertEqual(beat("-u", "host:pw"), 200)
        self.assertNotEqual(beat("-u", "reader:pw"), 200)

    def test_the_output_of_a_check_needs_a_login_or_the_socket(self):
        if os.geteuid() != 0:
            self.skipTest("commands are taken only from files of root")
        self.enable_auth()
        path = self.scratch() / "s"
        check = {**FAST, "exec": ["sh", "-c", "echo s3cret; exit 1"]}
        proxy = self.agent([{"name": "job", "check": check}], "--user=root:pw", f"--services-socket={path}")
        self.expect(job="failing")

        def listed(*flags):
            code, out, err = cluster.command(GATEHOUSECTL, "service", "list", *flags)
            self.assertEqual(code, 0, err)
            self.assertIn("unhealthy", out)
            return out

        self.assertIn("hidden", self.fetch(proxy.port, "/debug/services")[1]["items"][0]["last_check"])
        for login in ([], ["--user=reader:pw"], ["--user=root:wrong"]):
            self.assertNotIn("s3cret", listed(f"--proxy={proxy.endpoint}", *login))
        self.assertIn("s3cret", listed(f"--proxy={proxy.endpoint}", "--user=root:pw"))
        self.etcd.members[0].kill()
        self.assertIn("s3cret", listed(f"--proxy=unix://{path}"))
        self.assertNotIn("s3cret", listed(f"--proxy={proxy.endpoint}"))

    def test_a_role_without_the_status_prefix_keeps_registering(self):
        self.enable_auth()
        proxy = self.agent([{"name": "up", "check": "none"}, {"name": "down", "port": cluster.free_port(), "check": FAST}],
                           "--user=host:pw", "--services-ttl=5s")
        self.assert_logs(proxy, "cannot publish failing and drained services")
        self.expect(up="healthy")
        self.assertIn("/skydns-status/", cluster.command(GATEHOUSECTL, "service", "list", f"--proxy={proxy.endpoint}")[2])
        self.admin("role grant-permission host readwrite --prefix /skydns-status/")
        self.expect(up="healthy", down="failing")
        for port in (proxy.port, self.member_port):
            self.assertNotEqual(self.fetch(port, "/cluster/services")[0], 200)
            page = self.fetch(port, "/cluster/services", "-u", "reader:pw")[1]
            self.assertEqual([item["state"] for item in page["instances"]], ["healthy"])
            self.assertIn("permission denied", page["warning"])
        page = json.loads(self.ctl("service", "list", "--cluster", "-wjson", f"--proxy={proxy.endpoint}"))
        self.assertEqual(len(page["instances"]), 2)


if __name__ == "__main__":
    support.main()
