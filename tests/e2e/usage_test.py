"""gatehousectl top and du, and their HTTP routes."""

import contextlib
import http.client
import json

from tests.e2e import support
from tests.e2e.auth_support import RpcError, basic, fetch
from tests.e2e.usage_support import UsageCase, tool
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64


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
            for row in (by_name(report["cluster"]["clients"])[f"{source} via 127.0.0.1"], by_name(report["proxy"]["clients"])[source]):
                self.assertEqual((row["requests"], row["writes"], row["port"]), (8, 5, port))

    def test_only_root_sees_anything(self):
        for kind in (cluster.OURS, cluster.ETCD_34):
            users = self.users(kind=kind)
            users.put("/private/key", "v")
            proxy = self.proxy(users.etcd.endpoints)
            self.client(proxy.endpoint, users.login("root")).range("/private/key")
            ours = kind == cluster.OURS
            for server, command in [(proxy, "top")] + [(proxy, "du"), (users.member, "top"), (users.member, "du")] * ours:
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
                self.assertIn("not supported by etcd", tool(proxy.endpoint, "du")[2])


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

    def test_bad_parameters_are_named(self):
        member = self.users(enabled=False).member
        for command, name, value in (("top", "sort", "size"), ("top", "window", "2m"), ("top", "limit", "1001"), ("du", "depth", "-1")):
            self.assertIn(f"--{name}", tool(member.endpoint, command, f"--{name}={value}")[2])
            status, text = fetch(member.endpoint, f"/usage/{command}?{name}={value}")
            self.assertEqual(status, 400)
            self.assertIn(name, text)


if __name__ == "__main__":
    support.main()
