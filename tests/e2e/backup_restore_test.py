#!/usr/bin/env tests/python
"""Restores beside old logs, other clusters and unreadable generations, and the state of what is restored."""

import datetime
import os
import shutil
import unittest

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, metric, put, values, wait_for_backup
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server, error

DB = "member/snap/db"
OLD_LOG = "is not from that restore"


class Restore(backup_support.Case):
    def attempt(self, *flags: str, code: int = 0) -> str:
        return self.tool("backup", "restore", self.target, "--data-dir", self.scratch() / "data", *flags, code=code)

    def use_s3(self) -> S3Server:
        server = S3Server()
        self.addCleanup(server.stop)
        self.target, self.environment = "s3://backups/prod", server.environment
        return server

    def test_the_old_wal_dir_is_refused(self) -> None:
        wal = self.scratch() / "wal"
        member = self.member(f"--wal-dir={wal}", "--autopilot")
        point = (f"--to-revision={put(member, 'k', 'good')}", "--generation", self.generations()[0]["generation"])
        for log in ("of the founding", "of an earlier restore"):
            wait_for_backup(member, put(member, "k", "bad"))
            self.restore(member, *point)
            for _ in range(2):
                self.assertRaisesRegex(cluster.StartError, OLD_LOG, member.start)
            self.assertIn(OLD_LOG, self.tool("check", "data-dir", member.data_dir, "--wal-dir", wal, code=1))
            self.assertIn(OLD_LOG, self.tool("snapshot", "salvage", member.data_dir, self.scratch() / "s.db", "--wal-dir", wal, code=1))
            shutil.rmtree(wal)
            self.restore(member, *point, "--wal-dir", wal)
            member.start()
            self.assertEqual(values(member), {"k": "good"}, log)

    def test_salvage_refuses_the_log_of_another_cluster(self) -> None:
        one, other = self.member(backup=False), self.member(backup=False)
        for member in (one, other, other, other):
            put(member, "k")
        for member in (one, other):
            member.stop()
        output = self.scratch() / "s.db"
        for words in (("snapshot", "salvage", one.data_dir, output), ("check", "data-dir", one.data_dir)):
            self.assertIn("is from another cluster", self.tool(*words, "--wal-dir", other.data_dir / "member/wal", code=1))
        self.assertFalse(output.exists())

    def test_a_drill_does_not_stand_in_for_a_damaged_generation(self) -> None:
        production = self.member()
        wait_for_backup(production, put(production, "k"))
        name = self.generations()[0]["generation"]
        (drill,) = self.members(1)
        self.restore(drill)
        cluster.start_together(drill)
        wait_for_backup(drill, put(drill, "k", "drill"))
        drill.stop()
        wait_for_backup(production, put(production, "k", "later"))
        production.stop()
        shutil.rmtree(self.target / name / "snapshots")
        self.assertIn("choose one with --generation", self.attempt(code=1))

    def test_a_restored_database_in_the_old_directory_is_refused(self) -> None:
        member, saved = self.member(backup=False), self.scratch() / "s.db"
        put(member, "k", "good")
        self.ctl(member, "snapshot", "save", saved)
        put(member, "k", "bad")
        member.stop()
        old = member.data_dir.rename(self.scratch() / "old")
        self.restore(member, command="snapshot", source=saved)
        marked = (member.data_dir / DB).read_bytes()
        shutil.rmtree(member.data_dir)
        old.rename(member.data_dir)
        unmarked = bytearray(marked)  # as etcdutl writes it
        unmarked[80:4096] = unmarked[4096 + 80:8192] = bytes(4096 - 80)
        for content in (marked, bytes(unmarked)):
            (member.data_dir / DB).write_bytes(content)
            self.assertRaisesRegex(cluster.StartError, OLD_LOG, member.start)

    def test_a_point_that_may_be_another_clusters_is_refused(self) -> None:
        first = self.member()
        wait_for_backup(first, put(first, "k", "first"))
        name = self.generations()[0]["generation"]
        second = self.member("--backup-snapshot-interval=500ms", "--backup-retention=500ms")
        revision = put(first, "k", "first")
        first.stop()
        self.assertIn("choose one with --generation", self.attempt(f"--to-revision={revision}", code=1))
        moment = datetime.datetime.now(datetime.UTC).strftime("--to-time=%F %T.%f%z")
        (own,) = (each for each in self.target.glob("2*") if each.name != name)
        wait_for(lambda: put(second, "k") and not list(own.glob("snapshots/*-000000000001-*")), "the first snapshot to expire")
        second.stop()
        self.assertRegex(self.attempt(moment, code=1), f"(?s)choose one with --generation.*{name}")
        self.assertIn(f"Restored revision {revision} ", self.attempt(moment, "--generation", name))

    def test_the_backup_has_no_login_token(self) -> None:
        member = self.member()
        self.enable_auth(member)
        tokens = [call(member, "auth/authenticate", name="root", password="pw")["token"]]
        self.ctl(member, "--user=root:pw", "put", "k", "visible-in-the-segment")
        tokens.append(call(member, "auth/authenticate", name="root", password="pw")["token"])
        member.stop()
        member.start()
        self.ctl(member, "--user=root:pw", "put", "k", "last")
        wait_for_backup(member, 3)
        member.stop()
        self.assertEqual(len(self.generations()), 1)
        log = b"".join(each.read_bytes() for each in self.target.glob("*/log/*"))
        self.assertIn(b"visible-in-the-segment", log)  # the log's compression leaves unique text as it is
        self.assertEqual([token for token in tokens if token.partition(".")[0].encode() in log], [])
        self.assertIn("last", self.ctl(self.restored(), "--user=root:pw", "get", "k"))

    def test_an_unreadable_generation_is_skipped_unless_it_is_the_latest(self) -> None:
        server = self.use_s3()

        def archive(prefix: str) -> None:
            server.fault = lambda request, _: (
                error(403, "InvalidObjectState") if request.command == "GET" and prefix in request.path.partition("?")[0] else None)

        member = self.member()
        old = self.generations()[0]["generation"]
        self.restore(member)
        member.start()
        wait_for_backup(member, put(member, "k"))
        (new,) = {each["generation"] for each in self.generations()} - {old}
        member.stop()
        archive(old)
        member.start()
        revision = put(member, "k")
        wait_for_backup(member, revision)
        self.assert_logs(member, "skipping an unreadable backup generation")
        self.assertEqual(metric(member, "failures_total"), 0)
        member.stop()
        self.assertIn("InvalidObjectState", self.attempt("--generation", old, code=1))
        for objects, commands in (("", ("list", "verify", "prune")), ("/snapshots/", ("verify", "prune")), ("/parts/", ("verify",))):
            archive(old + objects)
            for command in commands:
                self.assertIn(f"skipping the unreadable generation {old}", self.tool("backup", command, self.target))
            self.assertIn(f"Restored revision {revision} ", self.attempt())
        for objects in ("/parts/", ""):
            archive(new + objects)
            self.assertIn(new, self.attempt(code=1))
            self.assertIn(new, self.tool("backup", "verify", self.target, code=1))
        self.assertIn(f"starts at revision {2 * backup_support.BUMP + 1}.", self.attempt("--generation", old))

    def test_a_restore_after_churn_fits_the_quota(self) -> None:
        member = self.member("--quota-backend-bytes=4000000")
        for _ in range(5):
            revisions = [put(member, "k", "x" * 400_000) for _ in range(4)]
            call(member, "kv/compaction", revision=revisions[-1], physical=True)
            call(member, "maintenance/defragment")
        wait_for_backup(member, put(member, "k", "last"))
        member.argv.remove(f"--backup-to={self.target}")
        for flags in ((), ("--bump-revision=0",)):
            self.restore(member, *flags)
            self.assertLess((member.data_dir / DB).stat().st_size, 1_000_000)
            member.start()
            put(member, "new")
            self.assertEqual(values(member), {"k": "last", "new": "v"})
        self.assertIn("xxx", self.ctl(member, "get", "k", "--rev", revisions[-1]))

    def test_check_config_agrees_with_a_start(self) -> None:
        for flags, text in ((["--backup-to=s3:/bucket"], "--backup-to: expected"),
                            (["--backup-to=s3://bucket", "--backup-s3-endpoint=127.0.0.1:1"], "the S3 endpoint must be"),
                            ([f"--backup-to={self.target}", "--backup-s3-sse=AES256"], "the S3 flags require"),
                            ([f"--auth-token=jwt,sign-method=RS256,priv-key={self.target}"], "--auth-token: "),
                            (["--initial-advertise-peer-urls=http://127.0.0.1:1"], "--initial-advertise-peer-urls")):
            (member,) = self.members(1, *flags, backup=False)
            for check in (["--check-config"], []):
                status, out, err = cluster.command(*member.argv, *check)
                self.assertEqual(status, 1, flags)
                self.assertIn(text, out + err)
        self.assertEqual(cluster.command(*self.members(1)[0].argv, "--check-config")[0], 0)
        self.assertFalse(os.path.exists(self.target))

    @unittest.skipUnless(os.geteuid() == 0, "only root can change an owner")
    def test_replaced_files_keep_their_owner_except_in_a_shared_directory(self) -> None:
        member, saved = self.member(backup=False), self.scratch() / "s.db"
        saved.touch()
        for path in (saved, member.data_dir / DB):
            os.chown(path, 1234, 4321)
        for mode, owner in ((0o755, 1234), (0o1777, 0)):
            saved.parent.chmod(mode)
            self.ctl(member, "snapshot", "save", saved)
            self.assertEqual(saved.stat().st_uid, owner)
        member.stop()
        self.tool("defrag", "--data-dir", member.data_dir)
        state = (member.data_dir / DB).stat()
        self.assertEqual((state.st_uid, state.st_gid), (1234, 4321))

    def test_doctor_reports_failing_snapshots(self) -> None:
        server = self.use_s3()
        member = self.member("--backup-snapshot-interval=500ms")
        server.fault = lambda request, _: error(400, "EntityTooLarge") if request.command == "PUT" and "/parts/" in request.path else None
        wait_for_backup(member, put(member, "k"))
        wait_for(lambda: metric(member, "snapshot_consecutive_failures") >= 2, "two failures")
        self.assertIn("every new snapshot of m0 fails", self.ctl(member, "doctor", code=1))
        server.fault = lambda request, _: None
        wait_for(lambda: metric(member, "snapshot_consecutive_failures") == 0, "a snapshot", 60)


if __name__ == "__main__":
    support.main()
