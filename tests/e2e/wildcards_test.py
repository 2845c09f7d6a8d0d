#!/usr/bin/env tests/python
"""Listeners on 0.0.0.0 and [::], in a network namespace.    wildcards_test.py [--proxy PROGRAM] [TEST]"""

import contextlib
import http.client
import pathlib
import socket
import sys

from tests.e2e import support
from tests.e2e.upgrade_support import UpgradeCase, running
from tests.lib import cluster, network
from tests.lib.cluster import wait_for

BOTH = ["127.0.0.1", "::1"]


def answering(port: int, hosts: list[str] = BOTH) -> list[str]:
    found = []
    for host in hosts:
        with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host, port, timeout=20)) as connection:
            connection.request("GET", "/version")
            connection.getresponse()
            found.append(host)
    return found


class Wildcards(UpgradeCase):
    def member(self, *hosts: str) -> cluster.Daemon:
        flags = [f"--listen-{kind}-urls=" + ",".join(f"http://{host}:{port}" for host in hosts)
                 for kind, port in (("client", 2379), ("peer", 2380), ("metrics", 2381))]
        return self.daemon(cluster.server_binary(cluster.OURS), *flags, "--advertise-client-urls=http://127.0.0.1:2379")

    def test_both_families(self) -> None:
        for hosts in (["0.0.0.0"], ["[::]"], ["0.0.0.0", "[::]"], ["0.0.0.0", "[::1]"]):
            with self.subTest(hosts), contextlib.ExitStack() as stack:
                member = self.member(*hosts)
                stack.callback(member.kill)
                self.assert_logs(member, "ready to serve client requests")
                self.assertEqual([answering(port) for port in (2379, 2380, 2381)], [BOTH] * 3)

    def test_ipv6_disabled(self) -> None:
        setting = pathlib.Path("/proc/sys/net/ipv6/conf/lo/disable_ipv6")
        try:
            setting.write_text("1")
        except OSError as error:
            self.skipTest(str(error))
        self.addCleanup(setting.write_text, "0")
        self.assert_logs(self.member("0.0.0.0", "[::]"), "ready to serve client requests")
        self.assertEqual(answering(2379), ["127.0.0.1"])

    def test_only_the_ipv4_side_must_be_free(self) -> None:
        with socket.create_server(("127.0.0.1", 2379)):
            self.assert_logs(self.member("0.0.0.0"), "listen 0.0.0.0:2379: address already in use")
            self.assertEqual(self.daemons[-1].process.wait(cluster.STOP_TIMEOUT_S), 1)
        with socket.create_server(("::", 2379), family=socket.AF_INET6):
            self.assert_logs(self.member("0.0.0.0"), "ready to serve client requests")
            self.assertTrue(answering(2379, ["127.0.0.1"]))

    def test_a_proxy_keeps_both_families_across_upgrades(self) -> None:
        users = self.users()
        self.configure(users, listen_addr=f"0.0.0.0:{self.port}", drain_timeout="100ms")
        self.start()
        for hosts in (["0.0.0.0"], ["[::]"], ["[::]", "0.0.0.0"]):
            self.configure(users, listen_addr=[f"{host}:{self.port}" for host in hosts], drain_timeout="100ms")
            old = self.upgrade()
            wait_for(lambda old=old: not running(old), "the old process to exit")
            self.assertEqual(answering(self.port), BOTH, hosts)


if __name__ == "__main__":
    try:
        support.WORK.rmdir()  # enter() starts this program again
        network.enter()
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except (cluster.NotHere, OSError) as reason:
        print(f"needs a network namespace with IPv6: {reason}")
        sys.exit(cluster.SKIPPED)
    support.WORK.mkdir(mode=0o700)
    support.main()
