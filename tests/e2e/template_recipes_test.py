#!/usr/bin/env tests/python
"""The manual's recipes, with real nginx and HAProxy.    template_recipes_test.py [--proxy PROGRAM] [TEST]"""

import collections
import contextlib
import json
import os
import re
import socket
import ssl
import subprocess
import unittest

from tests.e2e import support
from tests.e2e.host_agent import AgentCase
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

EXAMPLE = cluster.ROOT / "examples/zero-downtime"
NGINX = cluster.ROOT / "build/nginx/usr/sbin/nginx"
HAPROXY = cluster.ROOT / "build/haproxy/usr/sbin/haproxy"


@unittest.skipUnless(os.geteuid() == 0, "templates are taken only from files of root")
class Recipes(AgentCase):
    @classmethod
    def setUpClass(cls):
        subprocess.run([EXAMPLE / "unpack"], check=True)

    def setUp(self):
        super().setUp()
        self.home, self.port = self.scratch(), cluster.free_port()
        self.backends = {name: cluster.free_port() for name in "abc"}
        (self.home / "rendered").mkdir()
        servers = "".join(f"server {{ listen 127.0.0.1:{port}; return 200 {name}; }}" for name, port in self.backends.items())
        paths = "".join(f"{kind}_temp_path tmp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        self.write("nginx.conf", f"daemon off; pid pid; events {{}} http {{ access_log off; {paths}{servers} include rendered/*.conf; }}")
        self.nginx = [str(NGINX), "-p", str(self.home), "-c", "nginx.conf", "-e", "stderr"]
        self.addCleanup(self.daemon(*self.nginx, name="nginx").stop)
        wait_for(lambda: cluster.http_get(self.backends["a"], "/"), "nginx")

    def write(self, name, text):
        (self.home / name).write_text(text)
        (self.home / name).chmod(0o644)
        return self.home / name

    def blocks(self, heading):
        """The code blocks of a section, with this test's paths and ports, and the commands for a proxy that runs as root."""
        text = (cluster.ROOT / "docs/templates.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
        text = text.replace("[systemctl, start, nginx-check]", "[nginx, -t]").replace("[systemctl, reload, nginx]", "[nginx, -s, reload]")
        text = text.replace("/etc/nginx", str(self.home)).replace("[nginx", "[" + ", ".join(self.nginx))
        text = re.sub(r"listen \d+", f"listen 127.0.0.1:{self.port}", text).replace("gatehousectl", f"{GATEHOUSECTL} --endpoints={self.member}")
        return re.findall(r"^```[^\n]*\n(.*?)^```", text, re.MULTILINE | re.DOTALL)

    def register(self, name, weight=100):
        record = {"host": "127.0.0.1", "port": self.backends[name], "weight": weight, "tags": ["http"]}
        support.put(self.member_port, f"/skydns/local/cluster/web/{name}", json.dumps(record))

    def answer(self):
        response = cluster.http_get(self.port, "/")
        return response and os.fsdecode(response[1])

    def test_an_nginx_fragment(self):
        source, declaration = self.blocks("An nginx fragment")
        self.write("web.mustache", source)
        self.register("a")
        proxy = self.proxy([self.member], f"--config-file={self.write('proxy.yaml', declaration)}")
        wait_for(lambda: self.answer() == "a", "the first server")
        fragment = self.home / "rendered/web.conf"
        good = fragment.read_text()
        self.admin("put /config/web/max-body nonsense")
        self.assertIn("client_max_body_size", self.assert_logs(proxy, "exit code 1", 30))
        self.admin("del --prefix /skydns/")
        self.assert_logs(proxy, "min-instances is 1", 30)
        # nginx checks the fragment in its place, so each attempt puts the invalid one there for a moment.
        wait_for(lambda: fragment.read_text() == good, "the last valid fragment")
        self.assertEqual(self.answer(), "a")
        fragment.write_text("a broken file does not block the repair")
        self.admin("put /config/web/max-body 2m")
        self.register("b")
        wait_for(lambda: self.answer() == "b", "the second server")

    def register_a_dead_host(self):
        """A listener whose backlog is full answers no connection, like a host that is switched off."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(listener.getsockname()))
        self.backends["dead"] = listener.getsockname()[1]
        for name in ("a", "b", "dead"):
            self.register(name)

    def check_that_no_request_fails(self):
        wait_for(self.answer, "the first answer")
        for _ in range(9):
            status = cluster.command("curl", "-sf", "--max-time", "2", f"http://127.0.0.1:{self.port}/")[0]
            self.assertEqual(status, 0)

    def test_nginx_with_a_dead_host(self):
        self.register_a_dead_host()
        source, declaration = self.blocks("An nginx fragment")
        self.write("web.mustache", source)
        self.proxy([self.member], f"--config-file={self.write('proxy.yaml', declaration)}")
        self.check_that_no_request_fails()

    def test_haproxy_with_a_dead_host(self):
        self.register_a_dead_host()
        source = self.write("in", self.blocks("An HAProxy configuration")[1].replace(":8000", f"127.0.0.1:{self.port}"))
        config = self.config(templates=[{"source": str(source), "destination": str(self.home / "out"), "services": ["web"]}])
        self.start_haproxy("global\n maxconn 100\n" + cluster.command(support.PROXY, f"--endpoints={self.member}", "--dry-run-template=all", config)[1])
        self.check_that_no_request_fails()

    def test_a_file_for_each_directory_and_rendering_once(self):
        commands, source = self.blocks("Subdirectories")[:2]
        subprocess.run(["sh", "-ec", commands], check=True, capture_output=True)
        output = self.home / "out"
        config = self.config(templates=[{"source": str(self.write("in", source)), "destination": str(output), "keys": "/sites/"}])
        self.assertIn("--render-template all", self.blocks("Render once")[0])
        self.assertEqual(cluster.command(support.PROXY, f"--endpoints={self.member}", "--render-template", "all", config)[0], 0)
        self.assertEqual(re.findall(r"server_name (.*);\n  root (.*);", output.read_text()),
                         [("blog.example.com", "/srv/blog"), ("shop.example.com", "/srv/shop")])

    def test_a_certificate_and_its_key(self):
        def shell(script):
            subprocess.run(["sh", "-ec", script], cwd=self.home, check=True, capture_output=True)

        def issue():
            shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site -keyout new.key -out new.crt")
            return (self.home / "new.crt").read_text()

        def served():
            with contextlib.suppress(OSError):
                return ssl.get_server_certificate(("127.0.0.1", self.port), timeout=10)

        declaration, commands, server = self.blocks("A certificate and its key")
        self.write("rendered/site.conf", server)
        first = issue()
        shell(commands)
        proxy = self.proxy([self.member], f"--config-file={self.write('proxy.yaml', declaration)}")
        wait_for(lambda: served() == first, "the first certificate")
        second = issue()
        put_certificate, put_key = commands.splitlines()[-2:]
        shell(put_certificate)
        self.assert_logs(proxy, "key values mismatch", 30)
        wait_for(lambda: (self.home / "rendered/site.crt").read_text() == first + "\n", "the old file")
        self.assertEqual(served(), first)
        shell(put_key)
        wait_for(lambda: served() == second, "the second certificate")
        self.assertEqual((self.home / "rendered/site.key").stat().st_mode & 0o777, 0o600)

    def start_haproxy(self, config):
        libraries = ":".join(map(str, HAPROXY.parents[1].glob("lib/*-linux-*")))
        self.daemon("env", f"LD_LIBRARY_PATH={libraries}", HAPROXY, "-db", "-f", self.write("haproxy.cfg", config), name="haproxy")

    def check_haproxy_split(self, config):
        self.start_haproxy(config)
        seen = set()
        wait_for(lambda: seen.update(self.answer() for _ in range(20)) or seen >= set("abc"), "all servers")
        counts = collections.Counter(self.answer() for _ in range(410))
        for name, expected in (("a", 200), ("b", 200), ("c", 10)):
            self.assertAlmostEqual(counts[name], expected, delta=5, msg=counts)

    def test_haproxy_weights_through_dns(self):
        for name, weight in zip("abc", re.findall(r"`weight: (\d+)`", (EXAMPLE / "README.md").read_text()), strict=True):
            self.register(name, int(weight))
        dns = f"127.0.0.1:{cluster.free_port()}"
        self.proxy([self.member], f"--dns-addr={dns}", "--dns-zones=cluster.local")
        config = (EXAMPLE / "haproxy.cfg").read_text().replace("127.0.0.1:1053", dns).replace("bind :8000", f"bind 127.0.0.1:{self.port}")
        self.check_haproxy_split(config.replace("init-addr none", "init-addr none resolve-opts allow-dup-ip"))

    def test_haproxy_weights_through_a_template(self):
        for name, weight in (("a", 100), ("b", 100), ("c", 5)):
            self.register(name, weight)
        source = self.write("in", self.blocks("Template syntax")[1])
        config = self.config(templates=[{"source": str(source), "destination": str(self.home / "out"), "services": ["*"]}])
        backends = cluster.command(support.PROXY, f"--endpoints={self.member}", "--dry-run-template=all", config)[1]
        self.check_haproxy_split(f"global\n maxconn 100\nfrontend in\n bind 127.0.0.1:{self.port}\n default_backend web\n{backends}")


if __name__ == "__main__":
    support.main()
