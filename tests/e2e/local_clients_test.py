"""The names of local programs in top and in the audit log."""

import json
import os
import pwd
import subprocess
import sys
import time

from tests.e2e import support
from tests.e2e.audit_test import logged, login, matching
from tests.e2e.auth_support import fetch
from tests.e2e.upgrade_support import UpgradeCase
from tests.e2e.usage_support import UsageCase, tool
from tests.lib import cluster
from tests.lib.etcd_rest import b64

USER = pwd.getpwuid(os.geteuid()).pw_name
# Takes a name, sends requests on two connections, and keeps them open.
CLIENT = r"""
import http.client, socket, sys
name, address, method, count = sys.argv[1:]
open("/proc/self/comm", "w").write(name)
connections = [http.client.HTTPConnection("localhost" if address[0] == "/" else address) for _ in range(2)]
for connection in connections:
    if address[0] == "/":
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.connect(address)
    for _ in range(int(count) // 2):
        connection.request("POST", f"/v3/kv/{method}?key=/app/k", '{"serializable":true}' if method == "range" else "{}")
        answer = connection.getresponse().read()
        assert b"header" in answer, answer
print(flush=True)
sys.stdin.read()
"""


def audited_program(log, key, write):
    """Repeats `write`, which returns fields of its line, because a busy machine can exceed the time that a search may take."""
    def named_lines():
        fields = write()
        time.sleep(0.5)  # for the line, and until the proxy may search again
        return [line for line in matching(log, key, **fields) if "program" in line]

    return cluster.wait_for(named_lines, f"a line with {key} and a program", 15)[-1]["program"]


class LocalClients(UsageCase):
    def program(self, name, address, method, count):
        process = self.enterContext(subprocess.Popen([sys.executable, "-c", CLIENT, name, address, method, str(count)],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.assertEqual(process.stdout.readline(), b"\n")
        return process

    def clients(self, proxy, scope="proxy"):
        return [(row["name"], row["requests"]) for row in self.report(proxy, "top")[scope]["clients"]]

    def test_top_and_the_audit_log(self):
        log, path = self.scratch() / "audit.log", self.scratch() / "socket"
        other_port = cluster.free_port()
        proxy = self.proxy(self.users(enabled=False).etcd.endpoints, f"--audit-log={log}", f"--listen-addr=unix://{path}",
                           f"--listen-addr=0.0.0.0:{other_port}")
        reader = self.program("reader", proxy.endpoint, "range", 200)
        odd = self.program("a\n\x1b[2J\\", f"127.0.1.1:{other_port}", "put", 20)
        unix = self.program("over-unix", str(path), "put", 10)
        self.assertEqual(self.clients(proxy)[:3], [(f"reader (pid {reader.pid}, user {USER})", 200),
                                                   (rf"a\x0a\x1b[2J\x5c (pid {odd.pid}, user {USER})", 20),
                                                   (f"over-unix (pid {unix.pid}, user {USER})", 10)])
        self.assertIn("127.0.0.1 (a proxy's own calls)", dict(self.clients(proxy, "cluster")))
        self.assertEqual(logged(log, "/app/k", pid=unix.pid, local_user=USER)["program"], "over-unix")

        def put_by_odd_program():
            return {"pid": self.program("a\n\x1b[2J\\", f"127.0.0.1:{other_port}", "put", 2).pid, "local_user": USER}

        def put_by_tool():
            self.assertEqual(tool(proxy.endpoint, "put", "/brief", "v", user=None)[0], 0)
            return {"local_user": USER}

        self.assertEqual(audited_program(log, "/app/k", put_by_odd_program), r"a\x0a\x1b[2J\x5c")
        self.assertEqual(audited_program(log, "/brief", put_by_tool), "gatehousectl")

        reader.communicate()
        self.assertGreaterEqual(dict(self.clients(proxy))["127.0.0.1"], 200)

    def test_a_proxy_without_privileges_knows_the_user(self):
        if os.geteuid() != 0:
            self.skipTest("needs root to start the proxy as another user")
        port = cluster.free_port()
        proxy = self.daemon("setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--inh-caps=+dac_read_search",
                            "--ambient-caps=+dac_read_search", support.PROXY, f"--listen-addr=127.0.0.1:{port}",
                            f"--endpoints={self.users(enabled=False).member.endpoint}", f"--data-dir={self.scratch()}/data")
        proxy.endpoint = f"127.0.0.1:{port}"
        cluster.wait_for(lambda: proxy.check_alive() and cluster.http_get(port, "/livez"), "the proxy")
        self.program("light", proxy.endpoint, "range", 10)
        self.program("heavy", proxy.endpoint, "range", 50)
        rows = self.clients(proxy)[:4]
        self.assertEqual([requests for _, requests in rows], [25, 25, 5, 5])
        for name, _ in rows:
            self.assertRegex(name, r"^127\.0\.0\.1:\d+ \(user root\)$")


class AcrossAnUpgrade(UpgradeCase):
    def test_the_audit_log_still_knows_the_users(self):
        users, log = self.users(), self.scratch() / "audit.log"
        self.configure(users, audit_log=str(log))
        self.start()
        self.first.endpoint = f"127.0.0.1:{self.port}"
        token = login(self.first, "former")
        self.upgrade()
        status, text = fetch(self.first.endpoint, "/v3/kv/put", token, {"key": b64("/after")})
        self.assertEqual(status, 200, json.loads(text))
        self.assertEqual(logged(log, "/after")["user"], "former")


if __name__ == "__main__":
    support.main()
