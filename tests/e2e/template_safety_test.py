#!/usr/bin/env tests/python
"""Templates during transactions, crashes and data loss.    template_safety_test.py [--proxy PROGRAM] [TEST]"""

import os
import shutil
import unittest

from tests.e2e import support
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64, try_post


@unittest.skipUnless(os.geteuid() == 0, "templates are taken only from files of root")
class OnGatehouse(support.Case):
    kind = cluster.OURS

    def setUp(self):
        super().setUp()
        self.member = self.enterContext(cluster.EtcdCluster(1, self.scratch(), kind=self.kind)).members[0]
        self.port = int(self.member.endpoint.rpartition(":")[2])
        self.files = self.scratch()

    def render(self, *names, **fields):
        """Starts a proxy that renders the key /NAME/v into the file NAME."""
        (self.files / "in").write_text("<{{key.v}}{{^key.v}}{{/key.v}}>")
        templates = [{"source": str(self.files / "in"), "destination": str(self.files / name), "keys": f"/{name}/", "interval": "100ms",
                      **fields} for name in names]
        self.front = self.reloadable_proxy([self.member.endpoint], templates=templates)

    def put(self, value, *names):
        puts = [{"request_put": {"key": b64(f"/{name}/v"), "value": b64(value)}} for name in names]
        self.assertEqual(try_post(self.port, "/v3/kv/txn", {"success": puts})[0], 200)

    def text(self, name):
        return (self.files / name).read_text() if (self.files / name).exists() else ""

    def expect(self, name, text):
        wait_for(lambda: self.text(name) == text, f"{text} in {name}")

    def expect_kept(self, name, text):
        wait_for(lambda: f"until /{name}/ has keys" in support.curl(f"{self.front.url}/debug/templates")[2], "the report")
        self.assertEqual(self.text(name), text)

    def wipe(self):
        self.member.kill()
        shutil.rmtree(self.member.data_dir)
        self.member.start()

    def accept_new_cluster(self):
        def ready():
            self.front.edit_endpoints()
            return cluster.http_get(self.front.port, "/readyz")[0] == 200
        wait_for(ready, "the proxy to use the new cluster")

    def test_files_survive_an_empty_cluster(self):
        self.put("old", "a", "b")
        self.render("a", "b")
        self.expect("a", "<old>")
        self.expect("b", "<old>")
        self.wipe()
        self.accept_new_cluster()
        self.expect_kept("a", "<old>")
        self.expect_kept("b", "<old>")
        self.front.kill()
        for _ in range(4):
            self.put("x", "other")
        self.assertEqual(try_post(self.port, "/v3/kv/compaction", {"revision": 5})[0], 200)
        self.front.start()
        self.expect_kept("a", "<old>")
        self.expect_kept("b", "<old>")
        self.put("new", "a")
        self.expect("a", "<new>")
        (self.files / ".b.origin").unlink()
        self.expect("b", "<>")

    def test_one_returning_service_does_not_stand_for_all(self):
        db, web = (f"skydns/local/cluster/{name}" for name in ("db", "web"))
        record = '{"host":"127.0.0.1"}'
        self.put(record, db, web)
        self.render("a", services=["*"])
        (self.files / "in").write_text("{{#services}}<{{name}}>{{/services}}")
        self.expect("a", "<db><web>")
        self.front.kill()
        self.wipe()
        self.put(record, db)
        self.front.start()
        wait_for(lambda: f"until /{web}/ has keys" in support.curl(f"{self.front.url}/debug/templates")[2], "the report")
        self.assertEqual(self.text("a"), "<db><web>")
        self.put(record, web)
        try_post(self.port, "/v3/kv/deleterange", {"key": b64(f"/{db}/v")})
        self.expect("a", "<web>")

    def test_a_restarted_proxy_distinguishes_loss_from_deletion(self):
        self.put("old", "a")
        self.render("a")
        self.expect("a", "<old>")
        self.front.kill()
        self.wipe()
        for _ in range(4):
            self.put("x", "other")
        self.front.start()
        self.expect_kept("a", "<old>")
        self.put("new", "a")
        self.expect("a", "<new>")
        self.front.kill()
        try_post(self.port, "/v3/kv/deleterange", {"key": b64("/a/v")})
        self.front.start()
        self.expect("a", "<>")

    def test_a_reload_sees_whole_transactions_once(self):
        self.render("a", "b", reload=["sh", "-c", f'cd {self.files}; echo "$(cat a) $(cat b)" >> loaded'])
        count = 0
        while self.text("loaded").count("\n") < 6:
            count += 1
            self.assertLess(count, 50_000)
            self.put(str(count), "a", "b")
        wait_for(lambda: f"<{count}>" in self.text("loaded"), "the last reload")
        first, second = zip(*map(str.split, self.text("loaded").splitlines()), strict=True)
        self.assertEqual(first, second)
        self.assertEqual(len(set(first)), len(first))
        self.put("alone", "b")
        self.expect("b", "<alone>")

    def test_a_crash_during_the_check_is_rolled_back(self):
        (self.files / "a").write_text("old")
        self.render("a", check=["sh", "-c", f"while [ -e {self.files}/in ]; do sleep 0.1; done"])
        self.expect("a", "<>")
        self.front.kill()
        (self.files / "in").unlink()  # ends the check
        self.member.kill()
        self.front.start()
        self.expect("a", "old")


class OnEtcd(OnGatehouse):
    kind = cluster.ETCD_34


if __name__ == "__main__":
    support.main()
