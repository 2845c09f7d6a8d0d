#!/usr/bin/env tests/python
"""Who may delete from a backup, and what members report when it cannot be restored."""

import pathlib
import shutil

from tests.e2e import backup_support, support
from tests.e2e.backup_support import metric, put, values, wait_for_backup
from tests.lib.cluster import wait_for
from tests.lib.s3_server import S3Server

SHORT = ("--backup-snapshot-interval=500ms", "--backup-retention=1ms")


class Retention(backup_support.Case):
    def files(self) -> set[pathlib.Path]:
        return set(self.target.glob("2*/*/*"))

    def test_a_second_cluster_is_reported_and_prunes_only_its_own_history(self) -> None:
        production = self.member("--backup-retention=7d", "--backup-snapshot-interval=500ms")
        wait_for_backup(production, put(production, "real"))
        (original,), kept = self.generations(), self.files()
        other = self.member(*SHORT)
        (first, *_) = sorted(path for path in self.files() if original["generation"] not in str(path) and path.suffix == ".part")
        wait_for(lambda: put(other, "test") and not first.exists() and metric(production, "other_writers"), "pruning and a report")
        self.assertLessEqual(kept, self.files())
        self.assertRegex(self.ctl(production, "doctor", code=1), "another cluster")
        self.assertRegex(self.restore(other, code=1), rf"(?s)choose one with --generation.*history {original['history']}, founded")
        self.assertIn("several clusters", self.tool("backup", "prune", self.target, "--retention=1s", "--yes", code=1))

        self.restore(production, "--generation", original["generation"])
        production.start()
        wait_for_backup(production, 1)
        self.assertEqual(values(production), {"real": "v"})
        self.assertEqual([each["ancestors"] for each in self.generations() if each["ancestors"]],
                         [[{"history": original["history"], "revision": 2}]])

    def test_prune_previews_and_keeps_the_daily_snapshot(self) -> None:
        member = self.member(*SHORT, "--backup-never-delete", "--backup-keep-daily=2")
        wait_for(lambda: self.generations()[0]["archive"], "a daily snapshot")
        first = self.files()
        self.write_until_a_snapshot_can_expire(member)
        member.stop()
        before = self.files()
        self.assertLess(first, before)
        self.assertIn("add: --yes", self.tool("backup", "prune", self.target))
        self.assertIn("Nothing has expired", self.tool("backup", "prune", self.target, "--retention=1w", "--yes"))
        whole = ("--all", "--yes", "--generation", self.generations()[0]["generation"])
        self.assertIn("last minute", self.tool("backup", "prune", self.target, *whole, code=1))
        self.assertEqual(self.files(), before)

        self.tool("backup", "prune", self.target, "--yes")
        self.assertGreater(self.generations()[0]["restorable"][0]["from"]["revision"], 1)
        self.assertIn("snapshot at revision 1 ", self.tool("backup", "verify", self.target))
        self.assertEqual(values(self.restored("--to-revision=1")), {})
        self.assertEqual(values(self.restored()), {"k": "v"})

    def test_a_generation_is_deleted_only_by_name(self) -> None:
        shutil.copytree(pathlib.Path(__file__).resolve().with_name("backup_format_1"), self.target)
        self.assertIn("Nothing has expired", self.tool("backup", "prune", self.target, "--yes"))
        self.tool("backup", "prune", self.target, "--all", "--yes", "--generation=", code=128)
        self.tool("backup", "prune", self.target, "--all", "--yes", "--generation", self.generations()[0]["generation"])
        self.assertEqual(list(self.target.iterdir()), [])


class Health(backup_support.Case):
    def test_a_deleted_part_is_reported_and_replaced(self) -> None:
        member = self.member()
        wait_for_backup(member, put(member, "k"))
        member.stop()  # a restart makes the next check due
        next(self.target.glob("*/parts/*")).unlink()
        member.start()
        wait_for(lambda: metric(member, "damage_timestamp_seconds"), "the damage to be noticed")
        wait_for(lambda: metric(member, "verified_revision") == 2, "a new snapshot to pass")
        self.assertEqual(values(self.restored()), {"k": "v"})

    def test_nothing_is_written_below_an_empty_mount_point(self) -> None:
        def mount(directory: pathlib.Path) -> None:
            link = self.target.with_name("link")
            link.symlink_to(directory)
            link.replace(self.target)

        share, local = self.scratch(), self.scratch()
        mount(share)
        member = self.member()
        for restart in (False, True):
            with self.subTest(restart=restart):
                if restart:
                    member.stop()
                mount(local)
                if restart:
                    member.start()
                revision, failures = put(member, "k"), metric(member, "failures_total")
                wait_for(lambda failures=failures: metric(member, "failures_total") > failures + 4, "the backup to fail")
                self.assert_logs(member, "no longer has the backup")
                self.assertLess(metric(member, "revision"), revision)
                self.assertEqual(metric(member, "damage_timestamp_seconds"), 0)
                self.assertEqual(list(local.iterdir()), [])
                self.tool("backup", "verify", self.target, code=1)
                mount(share)
                wait_for_backup(member, revision)

    def test_serves_until_the_credentials_appear(self) -> None:
        server = S3Server()
        self.addCleanup(server.stop)
        file, keys = self.scratch() / "credentials", ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        self.target = "s3://backups"
        self.environment = {**server.environment, **dict.fromkeys(keys, ""), "AWS_SHARED_CREDENTIALS_FILE": str(file)}
        (member,) = self.members(1)
        self.found_without_backup(member)
        member.start()
        revision = put(member, "k")
        self.assertIn(str(file), self.assert_logs(member, "backup failed"))
        self.assertGreater(metric(member, "failures_total"), 0)
        file.write_text("[default]\n" + "".join(f"{key.lower()} = {server.environment[key]}\n" for key in keys))
        wait_for_backup(member, revision)


if __name__ == "__main__":
    support.main()
