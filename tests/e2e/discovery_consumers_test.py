#!/usr/bin/env tests/python
"""What load balancers and daemons need from DNS and templates.    discovery_consumers_test.py [--proxy PROGRAM] [TEST]"""

import json
import os
import struct

from tests.e2e import support
from tests.e2e.support import Case
from tests.lib import cluster, dns_message
from tests.lib.cluster import try_ctl, wait_for

SRV, OPT = 33, 41


class Consumers(Case):
    def setUp(self):
        super().setUp()
        self.etcd = self.enterContext(cluster.EtcdCluster(1, self.scratch(), kind=cluster.OURS))
        self.files = self.scratch()

    def rendering(self, *wrapper, **fields):
        """A proxy that renders /c/pw into the file "out"."""
        if os.geteuid() != 0:
            self.skipTest("templates are taken only from files of root")
        (self.files / "in").write_text("{{key.pw}}")
        config = self.files / "proxy.yaml"
        config.write_text(json.dumps({"templates": [
            {"source": str(self.files / "in"), "destination": str(self.files / "out"), "keys": "/c/", **fields}]}))
        config.chmod(0o644)
        try_ctl(self.etcd.endpoints[0], "put", "/c/pw", "secret")
        return self.serving(*wrapper, support.PROXY, f"--config-file={config}", f"--endpoints={self.etcd.endpoints[0]}",
                            f"--listen-addr=127.0.0.1:{cluster.free_port()}")

    def test_a_local_client_gets_its_buffer_size(self):
        port = cluster.free_port()
        proxy = self.proxy(self.etcd.endpoints, f"--dns-addr=127.0.0.1:{port}", "--dns-zones=cluster.local")
        for i in range(40):
            support.put(proxy.port, f"/skydns/local/cluster/web/host{i}", json.dumps({"host": f"10.0.0.{i}", "port": 80}))
        query = bytearray(dns_message.question("_web._tcp.cluster.local", SRV) + struct.pack("!BHHIH", 0, OPT, 8192, 0, 0))
        query[11] = 1
        wait_for(lambda: struct.unpack("!3H", dns_message.ask(port, query)[6:12]) == (40, 0, 41), "all records", 10)

    def test_the_list_takes_basic_authentication_and_a_filter(self):
        proxy = self.proxy(self.etcd.endpoints)
        for name in ("db", "web"):
            support.put(proxy.port, f"/skydns/local/cluster/{name}/a", json.dumps({"host": name, "port": 80}))
        for command in ("user add root:pw", "auth enable"):
            self.assertEqual(try_ctl(proxy.endpoint, *command.split())[0], 0)
        url = f"{proxy.url}/services?service=web&labels=meta"
        self.assertEqual(json.loads(support.curl("-u", "root:pw", url)[2]), [{"targets": ["web:80"], "labels": {
            "__meta_gatehouse_service": "web.cluster.local", "__meta_gatehouse_name": "a.web.cluster.local"}}])
        self.assertIn("authentication failed", support.curl("-u", "root:wrong", url)[2])

    def test_a_private_file_stays_private(self):
        out = self.files / "out"
        out.touch(0o600)
        self.rendering()
        wait_for(lambda: out.read_text() == "secret", "the file", 10)
        self.assertEqual(out.stat().st_mode & 0o777, 0o600)

    def test_the_destination_is_a_bind_mount(self):
        if cluster.command("unshare", "--mount", "true")[0] != 0:
            self.skipTest("needs a mount namespace")
        real, out = self.files / "real", self.files / "out"
        real.write_text("a longer text")
        out.touch()
        self.rendering("unshare", "--mount", "sh", "-c", f'mount --bind {real} {out} && exec "$@"', "sh")
        wait_for(lambda: real.read_text() == "secret", "the file", 10)

    def test_a_daemon_started_by_the_reload_may_write(self):
        proxy = self.rendering(reload=["sh", "-c", f"(seq 50000 && touch {self.files}/alive && timeout 20 yes) &"])
        wait_for((self.files / "alive").exists, "the daemon to get past its output", 10)
        self.assertEqual(proxy.stop(), 0)


if __name__ == "__main__":
    support.main()
