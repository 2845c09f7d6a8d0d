#!/usr/bin/env tests/python
"""What a new user sees of the proxy: its start at a terminal, a cached read, and two mistakes that it names."""

import contextlib
import json
import os
import pty
import re
import select
import subprocess

from tests.e2e import support
from tests.lib import certificates, cluster, etcd_rest
from tests.lib.cluster import GATEHOUSECTL, OURS, EtcdCluster, command, wait_for


class Case(support.Case):
    def setUp(self):
        super().setUp()
        self.members = self.enterContext(EtcdCluster(1, self.scratch(), kind=OURS))


class Terminal(Case):
    @contextlib.contextmanager
    def at_terminal(self, last_words, *flags):
        """Starts a proxy, and yields what it has printed up to `last_words`."""
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        words = [support.PROXY, f"--endpoints={self.members.endpoint}", "--listen-addr=127.0.0.1:0", f"--data-dir={self.scratch()}", *flags]
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stderr=terminal) as proxy:
            try:
                printed = ""
                while not re.search(f"{last_words}.*\\n", printed):
                    self.assertTrue(select.select([screen], [], [], cluster.START_TIMEOUT_S)[0], printed)
                    printed += os.read(screen, 65536).decode()
                yield printed
            finally:
                proxy.kill()

    def test_a_few_lines_lead_to_the_page(self):
        with self.at_terminal("Press Ctrl-C") as printed:
            self.assertLess(len(printed), 800, printed)
            self.assertIn(self.members.endpoint, printed)
            port, path = re.search(r"Web page: +http://127\.0\.0\.1:(\d+)(\S+)", printed).groups()
            status, page = cluster.http_get(port, path)
            self.assertEqual(status, 200)
            self.assertIn(b"<html", page)

    def test_a_chosen_format_applies(self):
        with self.at_terminal("started gRPC proxy", "--log-format=json") as printed:
            self.assertEqual(json.loads(printed.splitlines()[0])["msg"], "starting gatehouse-proxy")

    def test_a_file_gets_json(self):
        lines = self.proxy(self.members.endpoints).log().splitlines()
        self.assertIn("starting gatehouse-proxy", [json.loads(line)["msg"] for line in lines])


class CachedRead(Case):
    def test_a_header_says_who_has_served_it(self):
        proxy = self.proxy(self.members.endpoints)
        self.assertEqual(support.put(proxy.port, "/motd", "hello")[0], 200)

        def source(method, path, port=proxy.port):
            response = etcd_rest.request(port, method, path)
            self.assertEqual(response.status, 200)
            return response.headers["x-gatehouse-cache"]

        self.assertEqual(source("GET", "/v3/key?key=/motd&serializable"), "miss")
        wait_for(lambda: source("GET", "/v3/key?key=/motd&serializable") == "hit", "a cached read")
        self.assertEqual(source("POST", "/v3/kv/range?key=/motd&serializable&encoding=text"), "hit")
        self.assertEqual(source("POST", "/v3/kv/range?key=/other&encoding=text"), "miss")
        self.assertIsNone(source("GET", "/v3/key?key=/motd", int(self.members.endpoint.rpartition(":")[2])))

    def assert_first_read_has_the_header(self, endpoint, *tls_flags):
        for words in (["user", "add", "root:pw"], ["user", "grant-role", "root", "root"], ["put", "/motd", "hello"], ["auth", "enable"]):
            self.assertEqual(command(GATEHOUSECTL, f"--endpoints={endpoint}", *tls_flags, *words).returncode, 0)
        proxy = self.proxy([endpoint], "--user=root:pw", *tls_flags)
        done = command("curl", "-si", "-u", "root:pw", f"{proxy.endpoint}/v3/key?key=/motd")
        self.assertRegex(done.stdout, r"(?s)^HTTP/1.1 200.*X-Gatehouse-Cache: miss.*hello")

    def test_the_read_that_logs_in_has_the_header_too(self):
        self.assert_first_read_has_the_header(self.members.endpoint)

    def test_even_if_etcd_sends_headers_with_its_refusal(self):
        tls = certificates.make(self.scratch())
        etcd = self.enterContext(EtcdCluster(1, self.scratch(), tls=tls))
        self.assert_first_read_has_the_header(f"https://{etcd.endpoint}", f"--cacert={tls.ca}", f"--cert={tls.cert}", f"--key={tls.key}")


class Mistakes(support.Case):
    def assert_refused(self, flags, cause):
        for more in ([], ["--check-config"]):
            done = command(support.PROXY, *flags, *more)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(cause, done.stdout + done.stderr)

    def test_the_proxy_is_its_own_endpoint(self):
        port = cluster.free_port()
        self.assert_refused([f"--listen-addr=127.0.0.1:{port}", f"--endpoints=localhost:{port}"], f"localhost:{port} is this proxy itself")

    def test_its_certificate_is_only_for_servers(self):
        tls = certificates.make(self.scratch())
        subprocess.run(["openssl", "req", "-x509", "-key", tls.key, "-out", tls.cert, "-subj", "/O=gatehouse",
                        "-addext", "extendedKeyUsage=serverAuth"], check=True)
        self.assert_refused(["--listen-addr=127.0.0.1:0", "--endpoints=https://127.0.0.1:1", f"--cert={tls.cert}", f"--key={tls.key}"],
                            f"{tls.cert} is not valid for client authentication")


if __name__ == "__main__":
    support.main()
