#!/usr/bin/env tests/python
"""The autopilot with a full quota, a full filesystem, and directories that are mount points."""

import os
import secrets
import shutil
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, call, put
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

MIB = 1 << 20
NOSPACE = "database space exceeded"


class Space(AutopilotCase):
    def fill(self, member, key_of, size):
        for i in range(1000):
            if NOSPACE in (put(member, key_of(i), "x" * size) or ""):
                return
        self.fail("no write was refused")

    def test_quota_is_recovered_within_the_retention(self):
        members = self.cluster(f"--quota-backend-bytes={8 * MIB}", "--auto-compaction-mode=revision",
                               "--auto-compaction-retention=10")
        self.fill(members[0], lambda _: "key", 100_000)
        self.await_actions(members.leader(), "compact", "defragment", "clear-nospace")
        revision = int(call(members[0], "/v3/kv/range", {"key": b64("canary")})["header"]["revision"])
        self.ctl(members[0], "get", "canary", f"--rev={revision - 10}")
        self.refused(members[0], "compacted", "get", "canary", "--rev=2")
        wait_for(lambda: put(members[1], "key") is None, "a write")

    def test_without_a_retention_nothing_is_compacted(self):
        member = self.cluster(f"--quota-backend-bytes={4 * MIB}", count=1)[0]
        # Defragmentation alone may make some room at first.
        wait_for(lambda: put(member, "key", "x" * 100_000) and "has reached its quota" in member.log(), "the autopilot to give up")
        self.ctl(member, "get", "canary", "--rev=2")
        self.ctl(member, "compact", call(member, "/v3/kv/range", {"key": b64("canary")})["header"]["revision"])
        wait_for(lambda: put(member, "key") is None, "a write")

    def test_a_backup_on_the_data_disk_fails_before_the_member_does(self):
        self.fill_the_disk_beside_a_backup(lambda disk: disk)

    def test_so_does_a_backup_on_an_overlay_of_that_disk(self):
        def overlay(disk):
            lower, upper, work, merged = (disk / name for name in ("lower", "upper", "work", "merged"))
            for directory in (lower, upper, work, merged):
                directory.mkdir()
            options = f"lowerdir={lower},upperdir={upper},workdir={work}"
            subprocess.run(["mount", "-t", "overlay", "-o", options, "container", merged], check=True)
            self.addCleanup(subprocess.run, ["umount", "--lazy", merged], check=True)
            return merged

        self.fill_the_disk_beside_a_backup(overlay)

    def fill_the_disk_beside_a_backup(self, parent_on):
        (member,) = members = self.members_of([support.MEMBER_BINARY()], start=False)
        disk = member.data_dir.with_name("disk")
        self.mount(member, disk, 500)
        member.argv += [f"--data-dir={disk}/data", f"--backup-to={parent_on(disk)}/backup", "--backup-snapshot-interval=1s"]
        members.start()
        for i in range(20):
            self.assertIsNone(put(member, f"large{i}", secrets.token_urlsafe(750_000)))
        filler = disk / "filler"
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(disk).free - 280 * MIB)

        def refused():
            self.assertIsNone(put(member, "key"))
            return "are kept for the member" in member.log()

        wait_for(refused, "the backup to fail")
        self.assertGreater(shutil.disk_usage(disk).free, 240 * MIB)
        filler.unlink()
        revision = int(call(member, "/v3/kv/put", {"key": b64("last")})["header"]["revision"])
        wait_for(lambda: self.metric(member, "gatehouse_backup_revision") >= revision, "the backup to resume")

    def test_a_full_minority_goes_on_standby_and_returns(self):
        members = self.prepare(*support.SHORT_LOG)
        other, small = members[0], members[2]
        self.mount(small, small.data_dir, 400)
        former = self.await_member(self.start(members)[2])
        filler = small.data_dir / ".filler"
        for leader in (other, small):
            members.make_leader(leader)
            with filler.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(small.data_dir).free - 100 * MIB)
            wait_for(lambda: self.metric(small, "gatehouse_autopilot_standby") == 1, "standby")
            committed = members.status(small)["raftIndex"]
            for i in range(250):
                self.assertIsNone(put(other, f"key/{i}"))
            self.assertEqual(members.status(small)["raftIndex"], committed)
            self.assertIn("standby", put(small, "refused"))
            self.assertIn("standby", call(small, "/v3/kv/range", {"key": b64("canary")})["message"])
            self.assertEqual(support.cluster.http_get(small.health_port, "/readyz")[0], 503)
            filler.unlink()
            self.assertEqual(self.await_member(small), former)
            members.assert_same()

    def test_a_full_filesystem_serves_reads_and_deletes(self):
        members = self.prepare(count=2)
        small = members[1]
        self.mount(small, small.data_dir, 400)
        self.start(members)
        ballast = small.data_dir / "member/.ballast"
        wait_for(lambda: ballast.exists() and shutil.disk_usage(small.data_dir).used > 150 * MIB, "the ballast")
        with open(small.data_dir / ".filler", "wb") as filler:
            def leave_free(size):
                os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, shutil.disk_usage(small.data_dir).free - size)

            leave_free(135 * MIB)
            self.fill(members[0], lambda i: f"fill/{i}", 200_000)
            await_log(small, "is low on disk space")
            committed = members.status(small)["raftIndex"]
            for member in members.members * 10:
                self.assertIn(NOSPACE, put(member, "refused"))
            self.assertLess(members.status(small)["raftIndex"], committed + 10, "refused writes entered the log")

            leave_free(0)
            wait_for(lambda: not ballast.exists(), "the ballast to be released")
            self.assertEqual(self.ctl(small, "del", "fill/0"), "1")
            small.stop()
            small.spawn()
            self.await_member(small)
            self.assertEqual(self.ctl(small, "del", "fill/1"), "1")
            filler.truncate(0)
        wait_for(lambda: put(small, "after") is None, "a write")
        members.assert_same()

    def test_deleting_keys_recovers_a_filesystem_that_they_filled(self):
        members = self.prepare(count=1)
        member = members[0]
        self.mount(member, member.data_dir, 320)
        self.start(members)
        self.fill(member, lambda i: f"fill/{i}", 200_000)
        await_log(member, "is low on disk space")
        self.ctl(member, "del", "fill/", "--prefix")
        self.ctl(member, "compact", members.status(member)["header"]["revision"])
        self.await_actions(member, "raise-nospace", "defragment", "clear-nospace")
        self.assertIsNone(put(member, "after"))

    def test_mount_points_and_a_crash_at_each_step(self):
        members = self.prepare()
        victim, wal = members[0], members.directory / "wal"
        self.mount(victim, victim.data_dir, 400)
        self.mount(victim, wal, 600)
        victim.argv.append(f"--wal-dir={wal}")
        former = self.await_member(self.start(members)[0])
        victim.stop()
        garbage = b"garbage" * 9999
        (victim.data_dir / "member/snap/db").write_bytes(garbage)
        for reached in (lambda: "looking for the cluster" in victim.log(),
                        lambda: b"replacing this member" in victim.log_path.read_bytes(),
                        lambda: former not in str(self.listed(members[1]) or former),
                        lambda: len(self.listed(members[1])) == 3,
                        (victim.data_dir / "set-aside-1").exists,
                        lambda: "now serving" in victim.log()):
            victim.spawn()
            wait_for(reached, "the next step")
            victim.kill()
        victim.spawn()
        self.await_member(victim, former)
        self.assertEqual((victim.data_dir / "set-aside-1/member/snap/db").read_bytes(), garbage)
        self.assertTrue(list(wal.glob("set-aside-1/*.wal")))
        self.assertEqual(len(self.listed(victim)), 3)


if __name__ == "__main__":
    support.main()
