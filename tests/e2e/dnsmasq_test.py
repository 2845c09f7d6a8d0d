#!/usr/bin/env tests/python
"""getaddrinfo through dnsmasq, in private network and mount namespaces.    dnsmasq_test.py [--proxy PROGRAM] [TEST]"""

import json
import os
import shutil
import socket
import subprocess
import sys

from tests.e2e import support
from tests.e2e.host_agent import AgentCase
from tests.lib import cluster
from tests.lib.cluster import wait_for

INSIDE = "GATEHOUSE_DNSMASQ_NAMESPACE"
DNSMASQ = shutil.which("dnsmasq", path=os.environ["PATH"] + ":/usr/sbin")


def addresses(name):
    return {found[4][0] for found in socket.getaddrinfo(name, None)}


def dig(*words):
    return cluster.command("dig", "@127.0.0.1", "-p1053", "+short", *words)[1].split()


class Dnsmasq(AgentCase):
    def dnsmasq(self, *flags):
        daemon = self.daemon(DNSMASQ, "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", *flags, name="dnsmasq")
        self.assert_logs(daemon, "started")
        return daemon

    def test_host_names_tags_and_nested_services(self):
        external = self.dnsmasq("--port=2053", "--local=/#/", "--local-ttl=60", "--host-record=db.example.test,192.0.2.1,2001:db8::1",
                                "--host-record=tcp.example.test,192.0.2.2", "--address=/search.test/192.0.2.99")
        self.dnsmasq("--server=/cluster.local/127.0.0.1#1053", "--server=127.0.0.1#2053")
        for name in ("tcp", "absent", "slow"):
            support.put(self.member_port, f"/skydns/local/cluster/{name}/a", json.dumps({"host": f"{name}.example.test"}))
        services = [{"name": "db", "address": "db.example.test"}, {"name": "admin.web", "address": "10.0.0.3", "tags": ["eu"]},
                    {"name": "web", "instance": "a", "address": "10.0.0.1", "tags": ["eu"]},
                    {"name": "web", "instance": "b", "address": "10.0.0.2"}]
        proxy = self.agent([{**each, "check": "none"} for each in services], "--dns-addr=127.0.0.1:1053", "--dns-zones=cluster.local")
        wait_for(lambda: dig("+norecurse", "db.cluster.local") == ["db.example.test."] and dig("admin.web.cluster.local")
                 and len(dig("web.cluster.local")) >= 2, "the records")
        self.assertEqual(addresses("web.cluster.local"), {"10.0.0.1", "10.0.0.2"})

        self.assertEqual(addresses("db.cluster.local"), {"192.0.2.1", "2001:db8::1"})
        self.assertEqual(addresses("eu._tag.web.cluster.local"), {"10.0.0.1"})
        self.assertEqual(dig("+tcp", "+keepopen", "tcp.cluster.local", "b.web.cluster.local"),
                         ["tcp.example.test.", "192.0.2.2", "10.0.0.2"])
        self.assertEqual(dig("absent.cluster.local"), ["absent.example.test."])
        self.assertIn("not found", self.assert_logs(proxy, "cannot resolve the host name"))
        self.assertEqual(dig("db.example.test"), [], "the proxy is not an open resolver")
        external.pause()
        self.assertEqual(dig("slow.cluster.local"), ["slow.example.test."])
        self.assertEqual(proxy.stop(), 0)


def isolate():
    if INSIDE not in os.environ:
        shutil.rmtree(support.WORK)
        if not DNSMASQ or cluster.command("unshare", "--mount", "--net", "true")[0] != 0:
            print("skipped: needs dnsmasq, and root for a private /etc/resolv.conf")
            sys.exit(77)
        os.execvpe("unshare", ["unshare", "--mount", "--net", sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for name, text in (("resolv.conf", "nameserver 127.0.0.1\nsearch search.test\n"), ("nsswitch.conf", "hosts: files dns\n")):
        (support.WORK / name).write_text(text)
        subprocess.run(["mount", "--bind", support.WORK / name, f"/etc/{name}"], check=True)


if __name__ == "__main__":
    isolate()
    support.main()
