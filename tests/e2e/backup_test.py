#!/usr/bin/env tests/python
"""Continuous backup of a single member, and `gatehousectl backup`."""

import datetime
import fcntl
import json
import pathlib

from tests.e2e import backup_support, support
from tests.e2e.backup_support import BUMP, call, metric, pairs, put, put_all, values, wait_for_backup
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server


def flip_bit(path):
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


class Backup(backup_support.Case):
    def files(self, pattern):
        return sorted(self.target.glob("*/" + pattern))

    def test_restores_keys_leases_users_and_roles(self):
        member = self.member()
        call(member, "lease/grant", ID=7, TTL=600)
        put(member, "app/leased", lease=7)
        call(member, "kv/compaction", revision=put_all(member, {f"many/{i}": "x" for i in range(300)}))
        self.ctl(member, "del", "many/", "--prefix")  # large enough to be applied in the background
        self.enable_auth(member)
        self.ctl(member, "--user=app:pw2", "put", "denied", "x", code=1)
        self.ctl(member, "--user=app:pw2", "put", "app/last", "x")
        read = ("--user=root:pw", "get", "", "--prefix", "-w", "json")
        before = json.loads(self.ctl(member, *read))
        hashed = json.loads(self.ctl(member, "--user=root:pw", "endpoint", "hashkv", "-w", "json"))[0]["HashKV"]["hash"]
        wait_for_backup(member, before["header"]["revision"])
        member.kill()

        self.assertIn(f"hashkv {hashed}", self.tool("backup", "verify", self.target))
        self.assertEqual([path for path in [self.target, *self.target.rglob("*")] if path.stat().st_mode & 0o077], [])
        restored = self.restored()
        after = json.loads(self.ctl(restored, *read))
        self.assertEqual(after["kvs"], before["kvs"])
        self.assertEqual(after["header"]["revision"], before["header"]["revision"] + BUMP)
        self.assertRegex(self.ctl(restored, "--user=app:pw2", "lease", "timetolive", "7", "--keys"), r"TTL\(600s\).*app/leased")
        self.assertIn("permission denied", self.ctl(restored, "--user=app:pw2", "get", "other", code=1))

    def test_restores_a_revision_or_time_across_a_restart(self):
        member = self.member()
        wait_for_backup(member, put(member, "k", "first"))
        moment = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=2)))
        member.stop()
        member.start()
        wait_for_backup(member, 2)
        second = put(member, "k", "second")
        put(member, "k", "third")
        member.stop()  # ships the rest
        self.assertEqual(len(self.generations()), 1)
        self.assertEqual(values(self.restored()), {"k": "third"})
        self.assertEqual(values(self.restored("--to-time", moment.isoformat())), {"k": "first"})
        unbumped = self.restored("--to-revision", second, "--bump-revision=0")
        self.assertEqual(values(unbumped), {"k": "second"})
        self.assertEqual(put(unbumped, "k"), second + 1)
        for flag in ("--to-revision=99", "--to-time=2001-01-01T00:00:00Z"):
            self.assertRegex(self.restore(member, flag, code=1), r"does not contain.*\n.*revision 1 .* to revision 4 ")
        self.assertIn("time zone", self.restore(member, "--to-time=2026-01-01T00:00:00", code=128))

    def test_names_damage_and_the_last_restorable_point(self):
        member = self.member()
        for key in "abc":
            wait_for_backup(member, put(member, key))
        member.stop()
        *_, middle, last = self.files("log/*")

        def expect(text, revision):
            self.assertRegex(self.tool("backup", "verify", self.target, code=1),
                             rf"(?s){text}.*Last restorable point: revision {revision} ")
            self.assertRegex(self.restore(member, code=1), rf"(?s){text}.*--to-revision {revision}\b")
            self.assertFalse(member.data_dir.exists())

        last.unlink()
        expect("log is missing", 3)
        flip_bit(middle)
        expect(middle.name + " is damaged", 2)
        self.assertEqual(values(self.restored("--to-revision=2")), {"a": "v"})
        (part,) = self.files("parts/*")
        part.unlink()
        self.assertIn(part.name + " is missing", self.restore(member, code=1))

    def test_bypasses_a_damaged_snapshot(self):
        member = self.member("--backup-snapshot-interval=500ms")
        revision = put(member, "k")
        wait_for_backup(member, revision)
        wait_for(lambda: self.generations()[0]["snapshots"][-1]["revision"] == revision, "another snapshot")
        member.stop()
        self.assertIn("matches the replayed log", self.tool("backup", "verify", self.target))
        flip_bit(self.files("parts/*")[-1])
        self.assertIn(".part is damaged", self.tool("backup", "verify", self.target, code=1))
        self.assertEqual(values(self.restored()), {"k": "v"})

    def test_reports_a_stale_backup_and_losses_at_either_end(self):
        member = self.member("--backup-snapshot-interval=500ms")
        self.write_until_a_snapshot_can_expire(member, "--retention=1ms")
        member.stop()
        self.tool("backup", "verify", self.target, "--max-age=1h")
        self.assertIn("exceeds --max-age", self.tool("backup", "verify", self.target, "--max-age=1ms", code=1))
        first = self.files("snapshots/*")[0]
        aside = first.rename(self.scratch() / "manifest")
        self.assertIn("missing the snapshot at revision 1 ", self.tool("backup", "verify", self.target, code=1))
        aside.rename(first)
        for part in self.files("parts/*")[1:]:
            flip_bit(part)
        self.assertIn(".part is damaged", self.tool("backup", "prune", self.target, "--retention=1ms", code=1))
        self.files("head")[0].unlink()
        self.assertIn("end of the log may be lost", self.restore(member, code=1))
        self.restore(member, "--to-revision=2")

    def test_a_second_restore_does_not_reuse_revisions(self):
        member = self.member()
        member.stop()
        (original,) = self.generations()
        self.restore(member)
        member.start()
        wait_for_backup(member, put(member, "k"))
        self.assertIn(f"starts at revision {2 * BUMP + 1}.", self.restore(member, "--generation", original["generation"]))

    def test_snapshot_save_leaves_the_file_of_another_save_alone(self):
        member, path = self.member(backup=False), self.scratch() / "s.db"
        part = path.with_name("s.db.part")
        part.write_bytes(b"x" * 1_000_000)
        with part.open() as held:
            fcntl.flock(held, fcntl.LOCK_EX)
            self.assertIn("another snapshot save", self.ctl(member, "snapshot", "save", path, code=5))
        self.assertEqual(part.stat().st_size, 1_000_000)
        self.ctl(member, "snapshot", "save", path)
        self.tool("check", "snapshot", path)

    def test_does_not_log_credentials(self):
        # The log has the random name of a temporary directory, which never contains capitals.
        endpoint = "http://key:Not-Shown/den@127.0.0.1:1"
        for location in ("s3://key:Not-Shown/d@en@bucket", "key:Not-Shown/d@en@bucket"):
            (member,) = self.members(1, f"--backup-to={location}", f"--backup-s3-endpoint={endpoint}", backup=False)
            _, out, err = cluster.command("env", "ETCD_BACKUP_SECRET=Not-Shown/den", f"ETCD_BACKUP_TOO={location}", *member.argv)
            self.assertIn("key:***@bucket", out + err)
            self.assertNotIn("Not-Shown/", out + err)

    def test_s3_with_encryption_and_retention(self):
        server = S3Server()
        self.addCleanup(server.stop)
        self.target, self.environment = "s3://backups/a b&c/", server.environment
        member = self.member("--backup-s3-kms-key-id=alias/k", "--backup-snapshot-interval=500ms", "--backup-retention=500ms")
        first = {key for key in list(server.objects) if key.endswith((".part", ".snapshot"))}
        self.assertTrue(first)
        wait_for_backup(member, put(member, "k"))
        wait_for(lambda: not first & set(server.objects), "the first snapshot to expire")
        self.assertEqual(metric(member, "failures_total"), 0)
        expected = pairs(member)
        member.stop()
        self.assertEqual(pairs(self.restored()), expected)
        self.assertEqual({(each["x-amz-server-side-encryption"], each["x-amz-server-side-encryption-aws-kms-key-id"])
                          for each in server.put_headers}, {("aws:kms", "alias/k")})
        self.assertIn("NoSuchBucket", self.tool("backup", "list", "s3://other", code=1))

    def test_restores_to_new_volumes_and_keeps_lost_and_found(self):
        self.member().stop()
        data, wal = self.scratch(), self.scratch()
        recovered = [volume / "lost+found" / "#12" for volume in (data, wal)]
        for each in recovered:
            each.mkdir(parents=True)
        self.tool("snapshot", "restore", __file__, "--data-dir", data, "--wal-dir", wal, code=1)
        self.tool("backup", "restore", self.target, "--data-dir", data, "--wal-dir", wal)
        self.assertTrue(all(each.exists() for each in recovered) and list(wal.glob("*.wal")))

    def test_reads_format_version_1(self):
        self.target = pathlib.Path(__file__).resolve().with_name("backup_format_1")
        self.assertIn("revision 4, hashkv 1339665656", self.tool("backup", "verify", self.target))
        self.assertEqual(values(self.restored()), {"k": "new", "leased": "v"})

    def test_refuses_invalid_locations(self):
        self.assertIn("no backup found", self.tool("backup", "list", self.target, code=1))
        (member,) = self.members(1, "--backup-to=s3:/typo", backup=False)
        member.spawn()
        self.assertEqual(member.process.wait(30), 1)
        self.assertIn("--backup-to: expected a directory or s3://bucket/prefix", member.log())


if __name__ == "__main__":
    support.main()
