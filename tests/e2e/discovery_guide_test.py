#!/usr/bin/env tests/python
"""Follows docs/discovery.md in front of etcd with TLS and users. Each host is a loopback address with its own proxy."""

import http.server
import os
import re
import shutil
import subprocess
import threading

from tests.e2e import support
from tests.guest import manual
from tests.lib import certificates, cluster
from tests.lib.cluster import GATEHOUSECTL, EtcdCluster, wait_for
from tests.lib.go_cases import needs_go

PAGE = "discovery.md"
HOSTS = [f"127.0.0.{number}" for number in (11, 12, 13)]


class Healthy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path == "/healthz" else 404)
        self.end_headers()

    def log_message(self, *_):
        pass


class Guide(support.Case):
    def setUp(self):
        super().setUp()
        self.tls = certificates.make(self.scratch())
        self.etcd = self.enterContext(EtcdCluster(1, self.scratch(), tls=self.tls))
        self.web_port, self.dns_ports = cluster.free_port(), {host: cluster.free_port() for host in HOSTS}
        for host in HOSTS:
            server = self.enterContext(http.server.ThreadingHTTPServer((host, self.web_port), Healthy))
            threading.Thread(target=server.serve_forever, daemon=True).start()
            self.addCleanup(server.shutdown)

    def shell(self, script, **variables):
        path = os.pathsep.join([os.path.dirname(os.path.abspath(GATEHOUSECTL)), str(cluster.oracle_bin()), os.defpath])
        done = subprocess.run(["sh", "-ec", script.replace("10.0.0.", "127.0.0.")], env={"PATH": path, **variables},
                              capture_output=True, text=True, timeout=cluster.START_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def start_proxy(self, host):
        """The hosts share a machine, so flags override the addresses and ports in the file."""
        (text,) = re.findall(r"(?ms)^```yaml\n(.*?)^```", manual.section(PAGE, "2. Start a proxy on each host"))
        directory = self.scratch()
        for name, file in (("ca.crt", self.tls.ca), ("proxy.crt", self.tls.cert), ("proxy.key", self.tls.key)):
            shutil.copy(file, directory / name)
        (directory / "proxy.yaml").write_text(text.replace("8080", str(self.web_port)))
        flags = ["--config-file=proxy.yaml", "--data-dir=data", f"--services-address={host}", f"--dns-addr=127.0.0.1:{self.dns_ports[host]}",
                 "--services-linger=0"]
        return self.enterContext(cluster.Proxy([self.etcd[0].client_url], support.PROXY, directory, flags))

    def assert_resolves(self, expected):
        dig = manual.command(PAGE, "3. Find the service", "dig")
        for port in self.dns_ports.values():
            wait_for(lambda port=port: sorted(self.shell(dig.replace("1053", str(port))).split()) == expected, f"DNS to return {expected}")

    def create_user(self):
        root = {"ETCDCTL_ENDPOINTS": self.etcd[0].client_url, "ETCDCTL_CACERT": str(self.tls.ca), "ETCDCTL_CERT": str(self.tls.cert),
                "ETCDCTL_KEY": str(self.tls.key), "ETCDCTL_COMMAND_TIMEOUT": "30s", "ETCDCTL_DIAL_TIMEOUT": "30s"}
        self.shell("etcdctl user add root:pw; etcdctl auth enable", **root)
        self.shell(*manual.blocks(PAGE, "1. Create the proxies' user"), ETCDCTL_USER="root:pw", **root)

    @needs_go
    def test_an_application_registers_itself(self):
        heading, program = "Applications that register themselves", cluster.ROOT / "tests/clients/go/register.go"
        self.assertIn(re.search(r"(?s)```go\n(.*?)```", manual.section(PAGE, heading))[1], program.read_text())
        built = subprocess.run([cluster.ROOT / "tests/clients/build_go"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        self.create_user()
        proxy, user = self.start_proxy(HOSTS[0]), "discovery:DISCOVERY-PASSWORD"
        application = self.enterContext(subprocess.Popen([f"{built}/go-client", "--register", proxy.endpoint, *user.split(":"), "10.1.0.5:80"],
                                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.assertEqual(application.stdout.readline(), "registered\n")
        cluster.ctl(proxy.endpoint, f"--user={user}", "put", "/skydns/local/cluster/orders/7587869", "10.1.0.6:81")  # as go-zero does
        dig = manual.command(PAGE, heading, "dig").strip().replace("1053", str(self.dns_ports[HOSTS[0]]))
        wait_for(lambda: sorted(self.shell(dig).split()) == ["10.1.0.5", "10.1.0.6"], "both instances in DNS")
        self.assertEqual(sorted(line.split()[2:] for line in self.shell(f"{dig} SRV").splitlines()),
                         [["80", "10-1-0-5-80.orders.cluster.local."], ["81", "7587869.orders.cluster.local."]])
        listed = self.shell(f"gatehousectl --user {user} service list --cluster --proxy {proxy.endpoint}")
        self.assertRegex(listed, r"(?s)orders.*10\.1\.0\.5:80.*orders.*10\.1\.0\.6:81")

    def test_three_hosts_find_each_other_and_one_is_drained_from_another(self):
        self.create_user()
        first, *_ = [self.start_proxy(host) for host in HOSTS]
        self.assert_resolves(HOSTS)

        def on_first_host(command):
            return self.shell(f"{command.strip()} --proxy {first.endpoint}")

        self.assertEqual(on_first_host(manual.command(PAGE, "3. Find the service", "gatehousectl")).count("healthy"), len(HOSTS))
        drain, resume = manual.blocks(PAGE, "4. Drain a host from another")
        on_first_host(drain)
        self.assert_resolves(HOSTS[:2])
        on_first_host(resume)
        self.assert_resolves(HOSTS)


if __name__ == "__main__":
    support.main()
