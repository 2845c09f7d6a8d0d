#!/usr/bin/env python3
"""`gatehousectl rollback`."""

import os
import subprocess

import backup_support
from backup_support import call, pairs, program, put, put_all, values, wait_for_backup

import support


class Rollback(backup_support.Case):
    def setUp(self):
        super().setUp()
        self.environment["XDG_STATE_HOME"] = str(self.scratch())

    def rollback(self, server, revision, *flags, code=0):
        return self.ctl(server, "rollback", "app/", "--prefix", "--to-revision", revision, *flags, code=code)

    def test_previews_and_then_applies(self):
        member = self.member("--max-txn-ops=2", backup=False)
        old = max(put(member, key, "old") for key in ("app/deleted", "app/same", "app/updated", "other"))
        self.ctl(member, "del", "app/deleted")
        now = max(put(member, key, "new") for key in ("app/\x1b", "app/updated", "other"))
        before = pairs(member)
        self.assertEqual(self.rollback(member, old).splitlines()[1:], [
            r'delete  "app/\x1b": "new"', 'create  "app/deleted": "old"', 'update  "app/updated": "new" -> "old"',
            f"Would change 3 keys. To apply this, add: --yes --if-unchanged-since {now}"])
        self.assertEqual(pairs(member), before)
        self.assertIn("Changed 3 keys", self.rollback(member, old, "--yes"))
        self.assertEqual(values(member), {"app/deleted": "old", "app/same": "old", "app/updated": "old", "other": "new"})
        self.assertIn("Nothing to change", self.rollback(member, old, "--yes", "--if-unchanged-since", now))
        self.assertIn("Changed 1 key.", self.ctl(member, "rollback", "other", "--to-revision", old, "--yes"))
        self.assertIn("future revision", self.rollback(member, 999, code=1))
        self.rollback(member, 0, code=128)

    def test_keeps_concurrent_writes_and_resumes(self):
        member = self.member(backup=False)
        wanted = {f"app/{i:04}" + "x" * 200: "old" for i in range(1000)}
        old = put_all(member, wanted)
        self.ctl(member, "del", "app/", "--prefix")

        def begin():
            """The tool blocks after some batches, because nobody reads its output."""
            tool = subprocess.Popen([program("gatehousectl"), "--endpoints", member.endpoint, "rollback", "app/", "--prefix",
                                     f"--to-revision={old}", "--yes"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                    pipesize=4096, env={**os.environ, **self.environment})
            self.addCleanup(tool.kill)
            self.assertTrue(any(line.startswith(b"create") for line in tool.stdout))
            return tool

        with begin() as interrupted:
            interrupted.kill()
        self.assertTrue(0 < len(pairs(member)) < len(wanted))
        put(member, min(wanted), "between")
        put(member, "app/new", "between")
        with begin() as resumed:
            put(member, max(wanted), "concurrent")
            self.assertIn(b"skipped 2 keys that another client changed", resumed.stdout.read())
        self.assertEqual(resumed.returncode, 1)
        self.assertEqual(values(member), {**wanted, min(wanted): "between", "app/new": "between", max(wanted): "concurrent"})
        self.assertIn("Would change 3 keys", self.rollback(member, old))

    def test_keeps_changes_made_after_the_preview(self):
        member = self.member(backup=False)
        old = put_all(member, {"app/a": "old", "app/b": "old"})
        previewed = put_all(member, {"app/a": "bad", "app/b": "bad", "app/c": "bad", "app/d": "bad"})
        put_all(member, {"app/a": "kept", "app/c": "kept", "app/e": "kept"})
        self.ctl(member, "del", "app/b")
        self.assertIn("skipped 3 keys", self.rollback(member, old, "--yes", "--if-unchanged-since", previewed, code=1))
        self.assertEqual(values(member), {"app/a": "kept", "app/c": "kept", "app/e": "kept"})

    def test_leases(self):
        member = self.member(backup=False)
        for lease in (1, 2):
            call(member, "lease/grant", ID=lease, TTL=600)
            old = put(member, f"app/{lease}", lease=lease)
        call(member, "lease/revoke", ID=2)
        self.ctl(member, "del", "app/1")
        self.assertIn('"app/2": its lease no longer exists', self.rollback(member, old, "--yes"))
        self.assertEqual([pair.get("lease") for pair in pairs(member)], ["1"])
        self.rollback(member, old, "--yes", "--detach-expired-leases")
        self.assertEqual([pair.get("lease") for pair in pairs(member)], ["1", None])

    def test_from_a_backup_through_a_proxy_as_a_restricted_user(self):
        member = self.member()
        wanted = {f"app/{i}": str(i) for i in range(60)}
        old = put_all(member, wanted)
        self.ctl(member, "del", "app/", "--prefix")
        call(member, "kv/compaction", revision=old + 1)
        self.enable_auth(member)
        wait_for_backup(member, old)
        proxy, work = self.proxy([member.endpoint]), self.scratch()
        self.assertIn("read it from a backup with --from", self.rollback(proxy, old, "--user=app:pw2", code=1))
        self.rollback(proxy, old, "--user=app:pw2", "--from", self.target, "--work-dir", work, "--yes")
        self.assertEqual(list(work.iterdir()), [])
        self.assertIn("permission denied", self.ctl(proxy, "--user=app:pw2", "rollback", "x", "--to-revision", old, code=1))
        self.ctl(member, "--user=root:pw", "auth", "disable")
        self.assertEqual(values(member), wanted)


if __name__ == "__main__":
    support.main()
