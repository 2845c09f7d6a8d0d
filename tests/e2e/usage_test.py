"""gatehousectl top and du, and their HTTP routes."""

import contextlib
import http.client
import json
import os
import pty
import re
import subprocess

from tests.e2e import support
from tests.e2e.auth_support import RpcError, basic, fetch
from tests.e2e.usage_support import UsageCase, tool
from tests.guest import manual
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import GATEHOUSECTL, wait_for
from tests.lib.etcd_grpc import message
from tests.lib.etcd_rest import b64
from tests.lib.relay import Relay


def by_name(rows):
    return {row["name"]: row for row in rows}


class Top(UsageCase):
    def test_adds_up_members_and_names_a_missing_one(self):
        users = self.users(size=3)
        for member in users.etcd.members:
            app = self.client(member.endpoint, users.login("app"))
            for i in range(10):
                app.put(f"/jobs/queue/{i}", "x" * 1000)
            app.range("/jobs/queue/", "/jobs/queue0")
        with self.assertRaises(RpcError):
            self.client(users.member.endpoint, users.login("guest")).range("/denied/key")
        traffic = self.report(users.member, "top")["cluster"]
        for row in (by_name(traffic["prefixes"])["/jobs/queue/"], by_name(traffic["users"])["app"]):
            self.assertEqual((row["writes"], row["errors"]), (30, 0))
            self.assertTrue(30_000 < row["received_bytes"] < 33_000 and 30_000 < row["sent_bytes"] < 33_000, row)
        self.assertEqual(by_name(traffic["prefixes"])["/jobs/queue/"]["requests"], 33)
        self.assertEqual(by_name(traffic["users"])["guest"]["errors"], 1)
        short = self.report(users.member, "top", "--limit=1", "--sort=bytes")["cluster"]
        self.assertEqual([row["name"] for row in short["prefixes"]], ["/jobs/queue/", "(other)"])
        self.assertEqual(sum(row["requests"] for row in short["prefixes"]), short["total"]["requests"])

        frozen, asked = self.followers(users.etcd)
        frozen.pause()
        self.addCleanup(frozen.resume)
        code, out, err = tool(asked.endpoint, "top", "--dial-timeout=15s", "--command-timeout=15s")
        self.assertEqual(code, 0, err)
        self.assertIn("2 of 3 members", out)
        self.assertIn(f"the traffic of {frozen.name} is missing", err)

    def test_counts_open_watches_and_their_events(self):
        users = self.users(enabled=False)
        for server, scope in ((users.member, "cluster"), (self.proxy(users.etcd.endpoints, "--mirror=/w/"), "proxy")):
            def rows(server=server, scope=scope):
                return by_name(self.report(server, "top", "--sort=watches")[scope]["prefixes"])
            watch = self.client(server.endpoint).watch()
            first = watch.create("/w/a/1")
            watch.create("/w/a/2")
            users.put("/w/a/1", "x" * 20000)
            watch.events(1)
            watch.create("/w/b/1")
            users.put("/w/b/1", "x" * 5000)
            watch.events(1)
            self.assertEqual(next((name, row["watches"]) for name, row in rows().items()), ("/w/a/", 2))
            # Each prefix has its own events. The mirror's watch on the member is counted under /w/.
            self.assertEqual([rows()[prefix]["sent_bytes"] // 1000 for prefix in ("/w/a/", "/w/b/")], [20, 5])
            watch.cancel(first.watch_id)
            wait_for(lambda: rows()["/w/a/"]["watches"] == 1, "a canceled watch to go")
            watch.close()
            wait_for(lambda: rows()["/w/a/"]["watches"] == rows()["/w/b/"]["watches"] == 0, "the watches of a closed stream to go")

    def test_names_a_client_behind_a_proxy(self):
        users = self.users(enabled=False)
        for source, flags in (("127.0.0.7", ["--mirror-by-use=false"]), ("127.0.0.8", ["--mirror=/m/"])):
            proxy = self.proxy(users.etcd.endpoints, *flags)
            with contextlib.closing(http.client.HTTPConnection(proxy.endpoint, source_address=(source, 0), timeout=20)) as connection:
                for path in ["put"] * 5 + ["range"] * 3:
                    connection.request("POST", f"/v3/kv/{path}", json.dumps({"key": b64("/noisy/key")}))
                    connection.getresponse().read()
                port = connection.sock.getsockname()[1]
            report = self.report(proxy, "top")
            rows = by_name(report["cluster"]["clients"])[f"{source} via 127.0.0.1"], by_name(report["proxy"]["clients"])[source]
            # The proxy knows that the local connection is closed, and that its port leads nowhere.
            self.assertEqual([(row["requests"], row["writes"], row.get("port")) for row in rows], [(8, 5, port), (8, 5, None)])

    def test_only_root_sees_anything(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            users = self.users(kind=kind)
            users.put("/private/key", "v")
            proxy = self.proxy(users.etcd.endpoints)
            self.client(proxy.endpoint, users.login("root")).range("/private/key")
            ours = kind == cluster.OURS
            for server, command in [(proxy, "top"), (proxy, "du")] + [(users.member, "top"), (users.member, "du")] * ours:
                with self.subTest(kind=kind, server=server.name, command=command):
                    for user in (None, "app"):
                        code, out, err = tool(server.endpoint, command, "--dial-timeout=15s", user=user)
                        self.assertEqual((code, out), (1, ""))
                        self.assertIn("root role", err)
                    for headers in ({}, basic("app"), users.login("app"), basic("root", "wrong")):
                        self.assertIn(fetch(server.endpoint, f"/usage/{command}", headers)[0], (400, 401, 403))
                    for headers in (basic("root"), users.login("root")):
                        self.assertIn("/private/", fetch(server.endpoint, f"/usage/{command}", headers)[1])
            if not ours:
                self.assertIn("not supported by etcd", tool(users.member.endpoint, "top")[2])


class HeldClients(UsageCase):
    def slow_proxy(self, users):
        """A proxy whose link to the member carries ten lists a second."""
        users.put("/big/key", "v" * 20_000)
        relay = self.enterContext(Relay(users.member.endpoint))
        relay.bytes_per_s = 200_000
        return self.proxy([relay.endpoint], "--threads=2")

    def flood(self, proxy, token=None):
        """Starts a minute's worth of lists on a new connection, in transactions so that no cache answers them."""
        txn = self.client(proxy.endpoint).channel.unary_unary(etcd_grpc.TXN)
        request = message(f2=message(f1=message(f1="/big/", f2="/big0")))
        return [txn.future(request, metadata=list((token or {}).items())) for _ in range(600)]

    def test_appear_in_top_the_debug_page_the_metrics_and_the_log(self):
        users = self.users(enabled=False)
        proxy = self.slow_proxy(users)
        self.assertNotIn("held", self.report(proxy, "top"))
        calls = self.flood(proxy)
        line = self.assert_logs(proxy, "holding a client's requests to keep the members responsive")
        client = re.search(r"127\.0\.0\.1:\d+", line)[0]

        def as_printed(block):
            script = block.replace("127.0.0.1:23790", proxy.endpoint).replace("51234", client.partition(":")[2])
            code, out, err = cluster.command("env", f"PATH={os.path.dirname(os.path.abspath(GATEHOUSECTL))}:{os.environ['PATH']}",
                                             "ETCDCTL_COMMAND_TIMEOUT=20s", "ETCDCTL_DIAL_TIMEOUT=20s", "sh", "-ec", script)
            self.assertEqual(code, 0, err)
            return out

        top, local = map(as_printed, manual.blocks("overload.md", "Find the application"))
        self.assertRegex(top, rf"CALLS +WAITED +KIND +CLIENT\n +\d+ +[1-9]\d*\.\d s +list  {client}  \S+ \(pid {os.getpid()}, user \S+\)\n\Z")
        self.assertIn(f'"client":"{client}","kind":"list"', local)
        self.assertIn(f"pid={os.getpid()},", local)
        self.assertNotIn("held", self.report(users.member, "top"))

        def metric(name, **labels):
            return support.total(support.metrics(proxy.port), f"gatehouse_proxy_queue_{name}", **labels)

        self.assertGreater(metric("waiting_calls", kind="list"), 0)
        self.assertGreater(metric("wait_seconds_sum"), 0)

        # A new connection goes to the thread that has the fewest.
        calls += self.flood(proxy) + self.flood(proxy)
        wait_for(lambda: len(self.report(proxy, "top")["held"]) == 3, "the clients of all threads")
        self.assertEqual(self.report(proxy, "top", "--limit=1")["held"][1]["client"], "(other)")
        chained = self.proxy([proxy.endpoint])
        self.assertNotIn("held", self.report(chained, "top"))

        for call in calls:
            call.cancel()
        wait_for(lambda: metric("waiting_calls") == 0, "the queue to empty")
        self.assertNotIn("Held", tool(proxy.endpoint, "--command-timeout=20s", "top")[1])

    def test_only_root_sees_them(self):
        users = self.users(kind=cluster.ETCD_34)
        proxy = self.slow_proxy(users)
        calls = self.flood(proxy, users.login("app"))
        self.assertEqual(wait_for(lambda: self.report(proxy, "top").get("held"), "a held client")[0]["kind"], "list")
        for headers in ({}, users.login("app")):
            status, text = fetch(proxy.endpoint, "/usage/top", headers)
            self.assertIn(status, (400, 401, 403))
            self.assertNotIn("held", text)
        for call in calls:
            call.cancel()


class DiskUsage(UsageCase):
    def sizes(self, server, *words):
        return [(row["name"], row["keys"], row["live_bytes"], row["history_bytes"]) for row in self.report(server, "du", *words)["rows"]]

    def test_live_and_history_bytes(self):
        users = self.users(enabled=False)
        client = self.client(users.member.endpoint)
        for key, size in (("/a/x/1", 94), ("/a/x/1", 194), ("/a/y/1", 44), ("/b/1", 996)):
            client.put(key, "v" * size)
        client.delete("/b/1")
        revision = client.put(b"\xff\x1b", "").revision
        self.assertEqual(self.sizes(users.member), [("/b/", 0, 0, 1004), ("/a/", 2, 250, 100), (r"\xff\x1b", 1, 2, 0)])
        for words in (["/a/"], ["/a"]):
            self.assertEqual(self.sizes(users.member, *words), [("/a/x/", 1, 200, 100), ("/a/y/", 1, 50, 0)])
        self.assertEqual(self.sizes(users.member, "--depth=2", "--limit=1"), [("/b/1", 0, 0, 1004), ("(other)", 3, 252, 100)])
        self.assertEqual(self.sizes(users.member, "/none"), [])

        confined = self.proxy(users.etcd.endpoints, "--namespace=/a/")
        self.assertEqual([row[0] for row in self.sizes(confined)], ["x/", "y/"])
        self.assertNotIn("cluster", self.report(confined, "top"))

        users.as_root("kv/compaction", revision=revision, physical=True)
        users.restart()
        self.assertEqual(self.sizes(users.member, "/"), [("/a/", 2, 250, 0)])

    def test_a_key_cannot_reverse_a_line(self):
        member = self.users(enabled=False).member
        self.client(member.endpoint).put("/a\u202eb/c".encode(), b"\x1b\xff")
        for words in (["du"], ["du", "-w", "table"], ["top"]):
            self.assertIn(r"/a\xe2\x80\xaeb/", tool(member.endpoint, *words, user="")[1], words)

        get = [GATEHOUSECTL, f"--endpoints={member.endpoint}", "get", "/a", "--prefix"]
        self.assertEqual(subprocess.check_output(get, timeout=60), "/a\u202eb/c\n".encode() + b"\x1b\xff\n")
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        with open(terminal, "wb") as output:
            subprocess.run(get, stdout=output, timeout=60, check=True)
        shown = b""
        with contextlib.suppress(OSError):  # a closed terminal reads as EIO
            while piece := os.read(screen, 100):
                shown += piece
        self.assertEqual(shown.splitlines(), [rb"/a\xe2\x80\xaeb/c", b"\x1b\xff"])

    def test_etcd_has_the_same_live_bytes(self):
        reports = []
        for kind in (cluster.OURS, cluster.ETCD_34):
            users = self.users(kind=kind, enabled=False)
            client = self.client(users.member.endpoint)
            for number in range(1200):
                client.put(f"/a/{number % 7}/{number}", "v" * (600_000 if 500 < number < 520 else number))
            client.put(b"\xff", "")
            proxy, confined = self.proxy(users.etcd.endpoints), self.proxy(users.etcd.endpoints, "--namespace=/a/")
            reports.append([self.sizes(server, *words) for server in (users.member, proxy, confined)
                            for words in ([], ["/a/", "--limit=3"], ["--depth=2"], ["/none"])])
        self.assertEqual(*reports)
        self.assertRegex(tool(proxy.endpoint, "du")[1], r"1200 +12 MB +- +1200 +12 MB  /a/\n")

    def test_bad_parameters_are_named(self):
        member = self.users(enabled=False).member
        for command, name, value in (("top", "sort", "size"), ("top", "window", "7201s"), ("top", "limit", "1001"), ("du", "depth", "-1")):
            self.assertIn(f"--{name}", tool(member.endpoint, command, f"--{name}={value}")[2])
            status, text = fetch(member.endpoint, f"/usage/{command}?{name}={value}")
            self.assertEqual(status, 400)
            self.assertIn(name, text)
        self.assertIn("window must be at most 60 seconds at a member", tool(member.endpoint, "top", "--window=2m", user="")[2])


if __name__ == "__main__":
    support.main()
