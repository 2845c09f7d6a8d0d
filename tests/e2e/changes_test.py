#!/usr/bin/env tests/python
"""`gatehousectl changes`."""

import concurrent.futures
import json
import re
import shutil

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, program, put, put_all, values, wait_for_backup
from tests.lib import cluster, go_cases
from tests.lib.etcd_rest import b64


class Changes(backup_support.Case):
    def changes(self, server, *flags, code=0):
        return self.ctl(server, "changes", "app/", "--prefix", *flags, code=code)

    def listed(self, server, *flags):
        """The changes, followed by the summary."""
        return [json.loads(line) for line in self.changes(server, "-wjson", *flags).splitlines() if line.startswith("{")]

    def undo(self, burst, code=0, shell="/bin/bash"):
        """Runs the printed command in a shell."""
        status, out, err = cluster.command("env", f"PATH={program('gatehousectl').parent}",
                                           shell, "-c", burst["undo"] + " --yes", timeout_s=60)
        self.assertEqual(status, code, out + err)
        return err

    def test_undoes_a_burst_in_directories_with_similar_names(self):
        member = self.member(backup=False)
        put_all(member, {"app/team1/a": "", "app/team2/a": ""})
        (burst,) = self.listed(member, "--summary")[-1]["bursts"]
        self.undo(burst)
        self.assertEqual(values(member), {})

    def etcd(self, kind):
        (server,) = self.members(1, backup=False)
        server.argv[0] = str(cluster.server_binary(kind))
        cluster.start_together(server)
        return server

    def find_and_undo(self, server):
        self.assertIn("No changes", self.changes(server))
        wanted = {f"app/it's $x\x1b/{i}": "v" * 2000 for i in range(1012)}
        deleted = put_all(server, wanted) + 1
        self.ctl(server, "del", "app/", "--prefix")
        self.assertEqual(len(self.listed(server)), 2025)  # Gatehouse sends the last revision in fragments
        later = {min(wanted): "later", min(wanted) + "new": "later"}
        put_all(server, later)
        last = put(server, "other")
        text = self.changes(server)
        self.assertNotIn("\x1b", text)
        self.assertIn(f"2,026 changes in revisions 2 to {last}.", text)
        self.assertEqual(re.findall(r"rollback .* --if-unchanged-since \d+", text),
                         [f"rollback app/ --prefix --to-revision {last - 2} --if-unchanged-since {last - 1}"])
        self.assertIn(f"1,012 keys deleted at revision {deleted}\n", self.changes(server, "--summary"))
        self.assertIn("No changes", self.ctl(server, "changes", "app/"))
        (summary,) = self.listed(server, "--summary", "--since-revision", deleted, "--to-revision", deleted)
        self.assertEqual(put(server, "other"), last + 1)
        self.undo(*summary["bursts"], code=1)
        self.assertTrue(values(server) == wanted | later | {"other": "v"})
        call(server, "kv/compaction", revision=deleted)
        self.assertEqual(self.listed(server)[0]["revision"], deleted + 1)
        self.assertIn("compacted", self.changes(server, "--since-revision", deleted, code=1))
        self.assertIn("future", self.changes(server, "--to-revision=999", code=1))

    def restricted(self, server):
        self.assertIn(" --user=app\n", self.changes(server, "--user=app:pw2", "--summary"))
        self.assertIn("permission denied", self.ctl(server, "changes", "", "--prefix", "--user=app:pw2", code=1))

    def test_gatehouse(self):
        member = self.member(backup=False)
        self.find_and_undo(member)
        put(member, "other")
        self.enable_auth(member)
        self.restricted(member)
        self.restricted(self.proxy([member.endpoint]))

    @go_cases.needs_go
    def test_etcd(self):
        server = self.etcd(cluster.ETCD_37)
        self.find_and_undo(server)
        put(server, "other")
        self.enable_auth(server)
        self.restricted(server)

    def test_etcd_without_reliable_progress(self):
        self.find_and_undo(self.etcd(cluster.ETCD_34))

    def test_undo_works_in_any_shell(self):
        member = self.member()
        for shell in ("/bin/sh", "/bin/bash"):
            for key in ("app/o'brien", "app/%s\\7 $(id)\x017", "app/two\nlines\n"):
                put(member, key, "good")
                self.undo(self.listed(member, "--since-revision", put(member, key, "bad"))[-1]["bursts"][-1], shell=shell)
                self.assertEqual(self.ctl(member, "get", key, "--print-value-only"), "good\n")

    def test_warns_of_a_long_history_on_etcd(self):
        server = self.etcd(cluster.ETCD_34)
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            last = max(pool.map(lambda _: put(server, "app/k"), range(10_001)))
        self.assertIn("use --since-revision", self.changes(server, "--summary"))
        self.assertNotIn("Warning", self.changes(server, "--since-revision", last))

    def test_a_backup_knows_the_user(self):
        member = self.member()
        self.enable_auth(member)
        written = json.loads(self.ctl(member, "put", "app/a", "v", "--user=app:pw2", "-wjson"))
        wait_for_backup(member, written["header"]["revision"])
        self.assertEqual(self.listed(member, f"--from={self.target}")[0]["user"], "app")
        self.assertIn('by "app"', self.changes(member, f"--from={self.target}"))

    def test_undo_of_a_burst_that_a_restored_cluster_never_had(self):
        member, snapshot = self.member(), self.scratch() / "db"
        wait_for_backup(member, put(member, "app/a", "good"))
        self.ctl(member, "snapshot", "save", snapshot)
        wait_for_backup(member, put(member, "app/a", "bad"))
        burst = self.listed(member, f"--from={self.target}")[-1]["bursts"][-1]
        self.assertIn(" is a binary file", self.ctl(member, "export", "app/", snapshot, code=1))
        for command in ("changes", "rollback"):
            self.assertIn("use export --from", self.ctl(member, command, "app/a", "--to-revision=2", "--from", snapshot, code=1))
        member.stop()
        shutil.rmtree(member.data_dir)
        self.tool("snapshot", "restore", snapshot, f"--data-dir={member.data_dir}", f"--name={member.name}",
                  f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
        cluster.start_together(member)
        self.assertEqual(put(member, "app/a", "wanted"), burst["last_revision"])
        self.assertIn("never had the backup's revision", self.undo(burst, code=1))
        self.assertEqual(values(member), {"app/a": "wanted"})

    def test_summary_and_preview_show_the_writes_of_others(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "1", "app/b": "1"})
        self.ctl(member, "del", "app/a")
        put(member, "app/order")
        self.ctl(member, "del", "app/b")
        self.assertIn("2 keys deleted in revisions 3 to 5; the command also reverts other changes", self.changes(member, "--summary"))
        put(member, "app/b", "later")
        preview = self.ctl(member, "rollback", "app/", "--prefix", "--to-revision=2", "--if-unchanged-since=5")
        self.assertRegex(preview, r'(?s)skip    "app/b".*Would change 2 keys')
        self.assertEqual(values(member), {"app/b": "later", "app/order": "v"})

    def test_diffs(self):
        member = self.member(backup=False)
        put_all(member, {"app/a": "1", "app/b": "a\nb\nc\nd\n", "app/c": "x" * 500 + "old"})
        put_all(member, {"app/a": "\x1b[2J\x9b", "app/b": "a\nB\nc\nd\ne\n", "app/c": "x" * 500 + "new"})
        self.assertEqual(self.changes(member).splitlines()[3:9], [
            r'3  update  "app/a": "1" -> "\x1b[2J\u009b"', '3  update  "app/b": 8 B -> 10 B',
            '    - 2: "b"', '    + 2: "B"', '    + 5: "e"',
            f'3  update  "app/c": ..."{"x" * 24}old" (503 B) -> ..."{"x" * 24}new" (503 B)'])
        self.assertEqual(self.listed(member)[3], {"revision": 3, "operation": "update", "key": "app/a",
                                                  "value_base64": b64("\x1b[2J\x9b"), "prev_value": "1"})

    def test_loop_of_deletions_in_a_backup(self):
        member = self.member()
        wanted = {f"app/k/{i}": str(i) for i in range(20)}
        wait_for_backup(member, put_all(member, wanted))
        for key in wanted:
            call(member, "kv/deleterange", key=b64(key))
            last = put(member, "app/heartbeat")
        *live, summary = self.listed(member)
        self.assertEqual([each["keys"] for each in summary["bursts"] if each["operation"] != "create"], [20, 1, 1, 1])
        call(member, "kv/compaction", revision=last)
        wait_for_backup(member, put(member, "other"))
        source = f"--from={self.target}"
        *saved, summary = self.listed(member, source)
        self.assertEqual([{name: value for name, value in each.items() if name not in ("time", "recorded_late")} for each in saved], live)
        self.assertEqual(self.listed(member, source, "--since-revision=4", "--to-revision=6")[:-1], saved[21:24])
        first, end = saved[25]["time"], saved[40]["time"]
        selected = self.listed(member, source, "--since-time", first, "--to-time", end)[:-1]
        self.assertEqual([each for each in selected if each["time"] <= end or "recorded_late" not in each],
                         [each for each in saved if first <= each["time"] <= end])
        self.changes(member, "--since-time", first, code=128)
        self.assertIn("before the requested start", self.changes(member, source, "--since-revision=9999", code=1))
        for burst in summary["bursts"]:
            if burst["operation"] == "delete":
                self.assertNotIn("undo_reverts_others", burst)
                self.undo(burst)
        self.assertEqual(values(member), wanted | {"app/heartbeat": "v", "other": "v"})

        member.kill()
        for segment in self.target.glob("*/log/*"):
            segment.write_bytes(b"damaged")
        self.assertIn("incomplete", self.changes(member, source, code=1))


if __name__ == "__main__":
    support.main()
