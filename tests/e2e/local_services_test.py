#!/usr/bin/env tests/python
"""Services of a host, in the cluster while their checks pass.    local_services_test.py [--proxy PROGRAM] [TEST]"""

import base64
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import signal
import threading
import time
import unittest
from collections.abc import Iterator

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, try_ctl, wait_for
from tests.lib.dns_message import ask, question
from tests.lib.etcd_rest import b64, try_post
from tests.lib.go_cases import needs_go

NAME_ERROR = 3
LINGER_S = 3
as_root = unittest.skipUnless(os.geteuid() == 0, "commands are taken only from files of root")


def service(proxy: cluster.Proxy, *words: str) -> tuple[int, str]:
    """Exit code and output of `gatehousectl service`."""
    code, out, err = cluster.command(GATEHOUSECTL, "service", *words, f"--proxy={proxy.endpoint}")
    return code, (out + err).strip()


def dig(port: int, *words: str) -> str:
    return cluster.command("dig", "@127.0.0.1", "-p", port, "+short", *words)[1].strip()


def text_of(encoded: str) -> str:
    return base64.b64decode(encoded).decode()


class Web(http.server.ThreadingHTTPServer):
    """A service whose health the test decides."""

    allow_reuse_address = True
    status = 200

    def __init__(self, port: int):
        super().__init__(("127.0.0.1", port), Page)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def end(self) -> None:
        self.shutdown()
        self.server_close()


class Page(http.server.BaseHTTPRequestHandler):
    server: Web

    def do_GET(self) -> None:
        body = b"no database\n"
        self.send_response(self.server.status if self.path == "/healthz" else 404)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class LocalServices(Case):
    members: cluster.EtcdCluster
    shared_daemons: list[cluster.Daemon]
    member: int  # its port

    @classmethod
    def setUpClass(cls) -> None:
        cls.members = cluster.EtcdCluster(1, support.WORK / "members", kind=cluster.OURS)
        cls.addClassCleanup(cls.members.stop)
        cls.members.start()
        cls.shared_daemons = cls.members.members
        cls.member = int(cls.members.endpoints[0].rsplit(":", 1)[1])

    def setUp(self) -> None:
        super().setUp()
        try_post(self.member, "/v3/kv/deleterange", {"key": b64("\0"), "range_end": b64("\0")})
        self.directory = self.scratch()
        self.port = cluster.free_port()
        self.web = Web(self.port)
        self.addCleanup(lambda: self.web.end())

    def declare(self, file: str, text: str) -> pathlib.Path:
        path = self.directory / file
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
        path.chmod(0o644)
        return path

    def host_proxy(self, *flags: str) -> cluster.Proxy:
        return self.proxy(self.members.endpoints, f"--services-dir={self.directory / 'services.d'}",
                          f"--services-linger={LINGER_S}s", *flags)

    def members_with_users(self) -> tuple[cluster.EtcdCluster, int]:
        """With root:secret; and their port."""
        members = cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS)
        self.addCleanup(members.stop)
        members.start()
        member = int(members.endpoints[0].rsplit(":", 1)[1])
        root = {"name": "root", "password": "secret"}
        for path, body in (("user/add", root), ("role/add", {"name": "root"}), ("user/grant", {"user": "root", "role": "root"}),
                           ("enable", {})):
            self.assertEqual(try_post(member, f"/v3/auth/{path}", body)[0], 200, path)
        return members, member

    def records(self) -> dict[str, dict]:
        """{key without the host's part: value}"""
        _, answer = try_post(self.member, "/v3/kv/range", {"key": b64("/skydns/"), "range_end": b64("/skydns0")})
        return {text_of(pair["key"]).rsplit("/", 1)[0]: json.loads(text_of(pair["value"])) for pair in answer.get("kvs", [])}

    def has(self, name: str) -> bool:
        return f"/skydns/local/cluster/{name}" in self.records()

    @contextlib.contextmanager
    def never_gone(self, name: str) -> Iterator[None]:
        """Asks the members for the record all the time."""
        gone, asked, over = [], [], threading.Event()

        def follow() -> None:
            while not over.is_set():
                with contextlib.suppress(OSError, http.client.HTTPException, json.JSONDecodeError):
                    status, answer = try_post(self.member, "/v3/kv/range", {"key": b64(f"/skydns/local/cluster/{name}/"),
                                                                           "range_end": b64(f"/skydns/local/cluster/{name}0")})
                    if status == 200:
                        asked.append(time.monotonic())
                        if not answer.get("kvs"):
                            gone.append(time.monotonic())
                time.sleep(0.02)

        thread = threading.Thread(target=follow)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()
        self.assertGreater(len(asked), 50)
        self.assertEqual(gone, [])

    def test_found_by_dns_while_healthy(self) -> None:
        dns = cluster.free_port()
        config = self.declare("proxy.yaml", f"services:\n  - {{name: web, port: {self.port}, text: hello,\n"
                                            "     check: {http: /healthz, interval: 200ms}}\n")
        proxy = self.host_proxy(f"--config-file={config}", f"--dns-addr=127.0.0.1:{dns}", "--dns-zones=cluster.local")

        def answer() -> bytes:
            return ask(dns, question("web.cluster.local"), 10.0)

        wait_for(lambda: answer()[3] & 15 == 0, "the service")
        self.assertIn(b"\x7f\0\0\x01", answer())
        self.assertEqual(self.records()["/skydns/local/cluster/web"]["port"], self.port)

        self.web.status = 503
        wait_for(lambda: answer()[3] & 15 == NAME_ERROR, "the service to be gone", 5)
        line = json.loads(self.assert_logs(proxy, "a service of this host is unhealthy"))
        self.assertEqual(line["error"], f"127.0.0.1:{self.port}: HTTP 503: no database")
        _, page = cluster.http_get(proxy.port, "/debug/services")
        self.assertEqual([(item["service"], item["state"], item["last_check"]) for item in json.loads(page)["items"]],
                         [("web", "unhealthy", line["error"])])
        self.assertEqual(support.total(support.metrics(proxy.port), "gatehouse_proxy_service_healthy", service="web"), 0)

        self.web.status = 200
        wait_for(lambda: answer()[3] & 15 == 0, "the service to be back", 5)
        self.assertEqual(support.total(support.metrics(proxy.port), "gatehouse_proxy_service_healthy", service="web"), 1)

    def test_programs_and_prometheus_have_a_list(self) -> None:
        self.declare("services.d/all.yaml", f"services:\n- {{name: web, port: {self.port}, tags: [metrics]}}\n"
                                            f"- {{name: db, port: {self.port}}}\n")
        proxy = self.host_proxy()
        wait_for(lambda: self.has("web") and self.has("db"), "the services")

        def listed(query: str) -> list[tuple[str, str]]:
            status, page = cluster.http_get(proxy.port, f"/services{query}")
            self.assertEqual(status, 200, page)
            return [(item["labels"]["service"], *item["targets"]) for item in json.loads(page)]

        target = f"127.0.0.1:{self.port}"
        self.assertEqual(listed(""), [("db.cluster.local", target), ("web.cluster.local", target)])
        self.assertEqual(listed("?tag=metrics"), [("web.cluster.local", target)])
        self.assertEqual(listed("?tag=none"), [])
        self.assertEqual(cluster.http_get(proxy.port, "/services?tag=eu,metrics")[0], 400)

    def test_the_list_is_for_those_who_may_read_it(self) -> None:
        members, member = self.members_with_users()
        token = try_post(member, "/v3/auth/authenticate", {"name": "root", "password": "secret"})[1]["token"]
        # One that has the keys itself, too.
        for proxy in (self.proxy(members.endpoints), self.proxy(members.endpoints, "--mirror=/skydns/", "--user=root:secret")):
            url = f"http://127.0.0.1:{proxy.port}/services"
            _, status, body, _ = support.curl(url)
            self.assertNotIn("200", status, body)
            self.assertIn("user name is empty", body)
            self.assertEqual(support.curl("-H", f"Authorization: {token}", url)[1:3], ("1.1 200", "[]\n"))

    def test_found_by_everybody_with_what_they_have(self) -> None:
        dns = cluster.free_port()
        proxy = self.host_proxy(f"--dns-addr=127.0.0.1:{dns}", "--dns-zones=cluster.local,127.in-addr.arpa")
        service(proxy, "add", "web", "--instance=a", f"--port={self.port}", '--text=a "b"; c')
        service(proxy, "add", "v6", "--address=::1", "--check=none")
        wait_for(lambda: dig(dns, "web.cluster.local") == "127.0.0.1" and dig(dns, "v6.cluster.local", "AAAA") == "::1", "both")
        self.assertEqual(dig(dns, "web.cluster.local", "SRV"), f"10 100 {self.port} a.web.cluster.local.")
        self.assertEqual(dig(dns, "_near.web.cluster.local", "SRV"), f"30 100 {self.port} a.web.cluster.local.")
        self.assertEqual(dig(dns, "web.cluster.local", "TXT"), r'"a \"b\"; c"')
        self.assertEqual(dig(dns, "-x", "127.0.0.1"), "a.web.cluster.local.")
        self.assertEqual([dig(dns, f"{name}.cluster.local", "ANY") for name in ("web", "v6")], ["127.0.0.1", "::1"])
        self.assertRegex(dig(dns, "web.cluster.local", "+opcode=status", "+edns", "+noshort", "+comments"), r"(?s)NOTIMP.*EDNS: version: 0")
        _, found = try_post(self.member, "/v3/kv/range", {"key": b64("/skydns/local/cluster/web/a")})
        since = found["kvs"][0]["mod_revision"]
        _, events = cluster.http_get(proxy.port,
                                     f"/v3/watch?key=/skydns/local/cluster/web/&prefix&encoding=text&start_revision={since}")
        self.assertIn(f"127.0.0.1:{self.port}", str(events))

    @needs_go
    def test_found_by_the_resolver_of_the_go_client(self) -> None:
        proxy = self.host_proxy()
        service(proxy, "add", "web", "--instance=a", f"--port={self.port}")
        wait_for(lambda: self.has("web"), "the service")
        code, directory, _ = cluster.command(cluster.ROOT / "tests/clients/build_go", timeout_s=200)
        if code == cluster.SKIPPED:
            self.skipTest("no Go for etcd's gRPC naming")
        _, out, err = cluster.command(f"{directory.strip()}/go-client", proxy.endpoint, "/skydns/local/cluster/web")
        self.assertEqual(out, f"127.0.0.1:{self.port}\n", err)

    def test_changes_at_run_time_outlive_the_proxy(self) -> None:
        file = self.declare("services.d/db.yaml", f"services: [{{name: db, port: {self.port}}}]\n")
        proxy = self.host_proxy()
        self.assertEqual(service(proxy, "add", "Web", "--instance=a", f"--port={self.port}", "--check=http:/healthz",
                                 "--tags=x,y"), (0, "Service a.web added"))
        wait_for(lambda: self.has("web") and self.has("db"), "the services")
        self.assertEqual(self.records()["/skydns/local/cluster/web"]["tags"], ["x", "y"])
        self.assertEqual(service(proxy, "drain", "db")[0], 0)
        self.assertFalse(self.has("db"))

        proxy.kill()
        proxy.start()
        wait_for(lambda: all(each in service(proxy, "list")[1] for each in (", drained, healthy", ", registered, healthy")),
                 "both to be as they were")
        self.assertFalse(self.has("db"))
        self.assertEqual(service(proxy, "resume", "db")[0], 0)
        wait_for(lambda: self.has("db"), "the service to be back")

        service(proxy, "add", "web", "--instance=b", "--check=none")
        for words, reason in ((["remove", "db"], f"is declared at {file}:1"), (["add", "db", "--port=1"], "is declared at"),
                              (["drain", "web"], "instances of web on this host: a b"), (["drain", "x"], "has no service x"),
                              (["add", "../x", "--port=1"], "name: invalid value"), (["add", "x"], "needs a port"),
                              (["add", "x", "--port=70000"], "port: invalid value")):
            code, said = service(proxy, *words)
            self.assertEqual(code, 1, said)
            self.assertIn(reason, said)
        self.assertEqual(service(proxy, "remove", "web", "--instance=a"), (0, "Service a.web removed"))
        self.assertEqual(service(proxy, "remove", "web"), (0, "Service b.web removed"))
        wait_for(lambda: not self.has("web"), "the service to be gone")
        self.assertEqual(list((proxy.directory / f"gatehouse-proxy/{proxy.port}/services").iterdir()), [])

    def test_the_api_is_for_programs_of_this_host(self) -> None:
        proxy = self.host_proxy()
        url, entry = f"{proxy.url}/local/services", '{"name": "web", "check": "none"}'
        for header in ("Origin: http://page.example", "Host: rebound.example", "X-Forwarded-For: 192.0.2.1"):
            self.assertEqual(support.curl(url, "-d", entry, "-H", header)[1], "1.1 403", header)
        self.assertEqual(support.curl(url, "-d", "{name: web, check: {exec: [id]}}")[1], "1.1 403")
        self.assertEqual(support.curl(url, "-d", entry + " " * 20000)[1], "1.1 400")
        self.assertEqual(service(proxy, "list"), (0, ""))
        self.assertEqual(support.curl(url, "-d", entry)[1], "1.1 200")
        self.assertEqual(support.curl("-XPUT", f"{url}/web/drain?instnace=b")[1], "1.1 400")
        wait_for(lambda: self.has("web"), "the service")

    def test_with_users_a_change_needs_the_right_to_write_the_key(self) -> None:
        members, _ = self.members_with_users()
        for words in ("user add app:pass", "role add app", "user grant-role app app",
                      "role grant-permission app write /skydns/local/cluster/web/ --prefix"):
            self.assertEqual(try_ctl(members.endpoints[0], "--user=root:secret", *words.split())[0], 0)
        public, private = cluster.free_port(), cluster.free_port()
        flags = ("--user=root:secret", "--dns-zones=cluster.local")
        self.proxy(members.endpoints, *flags, f"--dns-addr=127.0.0.1:{private}")
        proxy = self.proxy(members.endpoints, *flags, f"--dns-addr=127.0.0.1:{public}", "--dns-public")
        self.assertIn("user name is empty", service(proxy, "add", "web", "--check=none")[1])
        self.assertIn("permission denied", service(proxy, "add", "db", "--check=none", "--user=app:pass")[1])
        self.assertEqual(service(proxy, "list"), (0, ""))
        self.assertEqual(service(proxy, "add", "web", "--check=none", "--user=app:pass")[0], 0)
        self.assertIn("user name is empty", service(proxy, "drain", "web")[1])
        wait_for(lambda: dig(public, "web.cluster.local") == "127.0.0.1", "the service")
        self.assertEqual(dig(private, "web.cluster.local"), "")

    def test_checks_by_grpc(self) -> None:
        proxy = self.host_proxy()
        service(proxy, "add", "whole", f"--port={self.member}", "--check=grpc")
        service(proxy, "add", "part", f"--port={self.member}", "--check=grpc:absent", "--fall=1")
        wait_for(lambda: self.has("whole"), "the service")
        self.assertIn("gRPC: unknown service", self.assert_logs(proxy, "is unhealthy"))
        self.assertFalse(self.has("part"))

    @as_root
    def test_commands_only_from_files_of_root(self) -> None:
        ran, source = self.directory / "ran", self.declare("in", "")
        file = self.declare("services.d/all.yaml",
                            f"services:\n- {{name: job, check: {{exec: [cp, {source}, {ran}], interval: 200ms}}}}\n"
                            f"- {{name: web, port: {self.port}}}\n"
                            f"templates: [{{source: {source}, destination: {ran}.too, keys: /}}]\n")
        for owner, mode in ((65534, 0o644), (0, 0o664), (0, 0o646)):
            os.chown(file, owner, 0)
            file.chmod(mode)
            code, out, _ = cluster.command(support.PROXY, f"--services-dir={file.parent}", "--check-config")
            self.assertEqual((code, out.count("only from a file that root owns")), (1, 2), out)
        proxy = self.host_proxy()
        wait_for(lambda: self.has("web"), "the service without a command")
        self.assertEqual(list(self.directory.glob("ran*")), [])
        file.chmod(0o644)
        wait_for(lambda: self.has("job"), "the service with one")
        source.unlink()
        self.assertIn("cp: exit code 1: cp:", self.assert_logs(proxy, "is unhealthy"))
        wait_for(lambda: not self.has("job"), "the service to be gone")

    @as_root
    def test_a_file_follows_keys_and_services(self) -> None:
        source = self.declare("in", "{{#services.web}}{{adress}}{{/services.web}}")
        loaded = self.declare("loaded", "")
        file = self.declare("services.d/all.yaml",
                            f"services: [{{name: web, port: {self.port}}}]\n"
                            f"templates:\n- {{source: {source}, destination: {self.directory}/out, services: [web], keys: /web/,\n"
                            f"   check: [grep, -v, bad, '{{}}'], reload: [cp, '{{}}', {loaded}], interval: 100ms}}\n")
        self.assertEqual(cluster.command(support.PROXY, f"--services-dir={file.parent}", "--check-config")[:2],
                         (1, f"{file}:3: templates: {source}: {{{{adress}}}} is unknown\n"))
        source.write_text("{{key.mode}}:{{#services.web}} {{address}}{{/services.web}}")
        proxy = self.host_proxy("--namespace=ns")
        support.put(proxy.port, "/web/mode", "good")
        wait_for(lambda: loaded.read_text() == f"good: 127.0.0.1:{self.port}", "the file")
        service(proxy, "drain", "web")
        wait_for(lambda: loaded.read_text() == "good:", "the file without the service")
        support.put(proxy.port, "/web/mode", "bad")
        self.assert_logs(proxy, "check: grep: exit code 1")

        self.assertEqual(proxy.stop(), 0)
        self.members.members[0].kill()
        proxy.start()
        self.assert_logs(proxy, "failed to follow the keys below a prefix")
        self.members.members[0].start()
        self.assertEqual((self.directory / "out").read_text(), "good:")
        support.put(self.member, "ns/web/mode", "better")
        wait_for(lambda: loaded.read_text() == "better:", "the file after the outage")

    def test_files_come_and_go_while_it_runs(self) -> None:
        self.host_proxy()
        file = self.declare("services.d/web.yaml", f"services: [{{name: web, port: {self.port}}}]\n")
        wait_for(lambda: self.has("web"), "the service")
        file.unlink()
        wait_for(lambda: not self.has("web"), "the service to be gone")

    def test_wrong_entries_are_refused_one_by_one(self) -> None:
        file = self.declare("services.d/all.yaml", f"services:\n  - {{name: web, port: {self.port}}}\n  - name: a/b\n    port: 1\n"
                                                   "  - {name: db, port: 1, chekc: tcp}\n")
        proxy = self.host_proxy()
        wait_for(lambda: self.has("web"), "the service")
        self.assertEqual(len(self.records()), 1)
        self.assert_logs(proxy, f"{file}:3: services[1].name: invalid value")
        self.assert_logs(proxy, f"{file}:5: services[2].chekc: unknown key")
        code, out, err = cluster.command(support.PROXY, f"--services-dir={file.parent}", "--check-config")
        self.assertEqual(code, 1, err)
        self.assertEqual([line.rsplit(": services", 1)[0] for line in out.splitlines()], [f"{file}:3", f"{file}:5"])

    def test_a_restart_goes_unnoticed(self) -> None:
        self.declare("services.d/web.yaml", f"services: [{{name: web, port: {self.port}}}]\n")
        proxy = self.host_proxy()
        wait_for(lambda: self.has("web"), "the service")
        with self.never_gone("web"):
            for how in (signal.SIGTERM, signal.SIGKILL):
                proxy.process.send_signal(how)
                proxy.process.wait(20)
                proxy = self.host_proxy()
                self.assert_logs(proxy, "registered a service of this host")
                time.sleep(LINGER_S + 1)  # until a lease that was left behind has ended
        proxy.process.send_signal(signal.SIGTERM)
        self.assertEqual(proxy.process.wait(20), 0)
        self.assertTrue(self.has("web"))
        wait_for(lambda: not self.has("web"), "the service to be gone", LINGER_S + 3)

    def test_a_record_that_is_deleted_by_hand_comes_back(self) -> None:
        self.declare("services.d/web.yaml", f"services: [{{name: web, port: {self.port}}}]\n")
        proxy = self.host_proxy("--services-ttl=5s")
        wait_for(lambda: self.has("web"), "the service")
        try_post(self.member, "/v3/kv/deleterange", {"key": b64("/skydns/"), "range_end": b64("/skydns0")})
        self.assert_logs(proxy, "somebody has deleted the record", 30)
        wait_for(lambda: self.has("web"), "the service to be back")

    def test_it_outlives_members_that_are_away(self) -> None:
        self.declare("services.d/web.yaml", f"services: [{{name: web, port: {self.port}}}]\n")
        self.host_proxy("--services-ttl=5s")
        wait_for(lambda: self.has("web"), "the service")
        member = self.members.members[0]
        with self.never_gone("web"):
            member.kill()
            time.sleep(8)  # longer than the lease
            member.start()
            time.sleep(8)


if __name__ == "__main__":
    support.main()
