#!/usr/bin/env tests/python
"""Continuous backup while members and targets fail, and when a cluster's history is replaced."""

import contextlib
import os
import re
import shutil
import signal
import time

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, metric, pairs, port, put, values, wait_for_backup
from tests.lib.cluster import start_together, wait_for
from tests.lib.s3_server import S3Server, error


def leads(member):
    status = call(member, "maintenance/status")
    return status.get("leader") == status["header"]["member_id"]


class Members(backup_support.Case):
    def test_losing_every_member_loses_at_most_two_seconds(self):
        members = self.members(3)
        start_together(members[0], members[1])
        wait_for_backup(members[0], 1)
        start_together(members[2])
        acknowledged = {}

        def write(seconds):
            member = next(each for each in members if each.alive())
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                key = str(time.monotonic_ns())
                with contextlib.suppress(OSError):
                    if support.put(port(member), key, "v", timeout_s=1)[0] == 200:
                        acknowledged[key] = time.monotonic()
                time.sleep(0.02)  # paces the load

        write(1)
        leader = wait_for(lambda: next(filter(leads, members), None), "a leader")
        leader.kill()
        write(3)
        leader.start()
        write(1)
        wait_for(lambda: next((each for each in members if metric(each, "writer")), None), "a writer").kill()
        write(3)
        destroyed = time.monotonic()
        for member in members:
            member.kill()

        self.assertIn("intact", self.tool("backup", "verify", self.target))
        for member in members:
            self.restore(member)
        start_together(*members)
        expected = {key for key, at in acknowledged.items() if at < destroyed - 2}
        self.assertGreater(len(expected), 10)
        for member in members:
            self.assertEqual(expected - set(values(member)), set())
        wait_for_backup(members[0], put(members[0], "after"))
        self.assertEqual(pairs(self.restored()), pairs(members[0]))

    def test_each_host_fills_its_own_directory_also_after_a_raft_snapshot(self):
        self.target = "backup"  # relative to each member's working directory
        members = self.members(3, "--snapshot-count=10", "--snapshot-catchup-entries=2")
        start_together(*members)
        wait_for_backup(members[2], 1)
        members[2].stop()
        wait_for(members[0].healthy, "a leader")
        revision = max(put(members[0], f"k{i}") for i in range(50))
        self.assert_logs(next(filter(leads, members[:2])), "saved snapshot")
        members[2].start()
        self.assert_logs(members[2], "applied snapshot")
        for member in members:
            wait_for_backup(member, revision)
            self.target = member.directory / "backup"
            self.assertEqual(pairs(self.restored()), pairs(member))

    def test_a_snapshot_follows_the_end_of_a_corrupt_alarm(self):
        member = self.member()
        revision = put(member, "k")
        for action in ("ACTIVATE", "DEACTIVATE"):
            call(member, "maintenance/alarm", action=action, alarm="CORRUPT", memberID=1)
        wait_for(lambda: self.generations()[0]["snapshots"][-1]["revision"] == revision, "a new snapshot")

    def test_members_restored_to_different_points_refuse_each_other(self):
        member = self.member()
        revisions = [put(member, "k", value) for value in "ab"]
        member.stop()
        members = self.members(2, backup=False)
        for each, revision in zip(members, revisions, strict=True):
            self.restore(each, "--to-revision", revision)
            each.spawn()
        self.assert_logs(members[0], "cluster ID mismatch", 30)


class Histories(backup_support.Case):
    def check_fork(self, rewind):
        member = self.member()
        put(member, "common")
        saved = self.scratch()
        self.ctl(member, "snapshot", "save", saved / "snapshot.db")
        member.stop()
        shutil.copytree(member.data_dir, saved / "data")
        member.start()
        wait_for_backup(member, put(member, "old"))
        member.kill()
        rewind(member, saved)
        member.start()
        wait_for_backup(member, max(put(member, "new") for _ in range(10)))
        member.stop()
        old, new = sorted(self.generations(), key=lambda each: each["updated"])
        self.assertEqual(old["cluster_id"], new["cluster_id"])
        self.assertEqual(set(values(self.restored())), {"common", "new"})
        self.assertEqual(set(values(self.restored("--generation", old["generation"]))), {"common", "old"})
        self.assertEqual(set(values(self.restored("--to-time", old["updated"]))), {"common", "old"})
        self.assertIn("intact", self.tool("backup", "verify", self.target))

    def test_snapshot_restore_with_the_same_cluster_id(self):
        self.check_fork(lambda member, saved: self.restore(member, command="snapshot", source=saved / "snapshot.db"))

    def test_force_new_cluster_from_an_old_directory(self):
        def rewind(member, saved):
            shutil.rmtree(member.data_dir)
            (saved / "data").rename(member.data_dir)
            member.argv.append("--force-new-cluster")

        self.check_fork(rewind)

    def test_a_cluster_that_came_back_empty_is_not_restored_by_default(self):
        member = self.member()
        put(member, "k")
        member.stop()
        shutil.rmtree(member.data_dir)
        self.found_without_backup(member)
        member.start()
        wait_for_backup(member, 1)
        self.assertIn("empty cluster; choose one with --generation", self.restore(member, code=1))


class Founding(backup_support.Case):
    def wipe(self, *members):
        for member in members:
            member.kill()
            shutil.rmtree(member.data_dir)

    def assert_refuses(self, member, reason):
        member.spawn()
        self.assertEqual(member.process.wait(60), 1)
        self.assertRegex(member.log(), reason)
        self.assertFalse((member.data_dir / "member").exists())

    def test_the_autopilot_waits_until_the_backup_is_restored(self):
        members = self.members(3, "--autopilot")
        start_together(*members)
        wait_for_backup(members[0], put(members[0], "k"))
        self.wipe(members[0])
        members[0].start()  # one alone rejoins
        self.wipe(*members)
        for member in members:
            member.spawn()
        for member in members:
            reason = self.assert_logs(member, "over its own backup", 30)
            self.assertRegex(reason, f"gatehousectl backup restore {self.target}.*another --backup-to")
            self.assertFalse((member.data_dir / "member").exists())
        self.assertIn("over its own backup", self.ctl(members[0], "doctor", code=1))
        for member in members:
            self.restore(member)
        start_together(*members)
        self.assertEqual(values(members[0]), {"k": "v"})

    def test_founders_without_the_autopilot_stop_unless_they_are_only_late(self):
        *early, late = members = self.members(3)
        start_together(*early)
        wait_for_backup(early[0], put(early[0], "k"))
        late.start()
        self.wipe(*members)
        for member in members:
            self.assert_refuses(member, "over its own backup")
        for member in members:
            member.argv.append(f"--backup-to={self.target}-2")
        start_together(*members)
        self.assertEqual(values(late), {})

    def test_a_cluster_that_has_outgrown_its_first_member(self):
        first, second = members = self.members(2)
        first.argv.append(f"--initial-cluster={first.name}={first.peer_url}")
        first.start()
        self.ctl(first, "member", "add", second.name, "--learner", f"--peer-urls={second.peer_url}")
        wait_for_backup(first, put(first, "k"))
        self.wipe(first)
        first.argv.pop()
        for member in members:
            self.assert_refuses(member, "over its own backup")

    def test_a_late_founder_with_the_autopilot_joins(self):
        *early, late = self.members(3)
        start_together(*early)
        wait_for_backup(early[0], put(early[0], "k"))
        late.argv.append("--autopilot")
        late.start()
        self.assertEqual(values(late), {"k": "v"})

    def test_the_backup_of_a_restored_cluster_is_its_own_and_that_of_another_is_not(self):
        self.member().stop()
        (restored,) = self.members(1)
        self.restore(restored)
        restored.start()
        wait_for_backup(restored, put(restored, "k"))
        self.wipe(restored)
        self.assert_refuses(restored, "over its own backup")
        self.member()

    def test_no_cluster_is_founded_while_the_target_cannot_be_read(self):
        server = S3Server()
        self.addCleanup(server.stop)
        self.target, self.environment = "s3://backups", server.environment
        server.fault = lambda request, body: error(403, "AccessDenied")
        (member,) = self.members(1)
        self.assert_refuses(member, "before it can tell.*AccessDenied")
        (member,) = self.members(1, "--autopilot")
        member.spawn()
        self.assertIn("AccessDenied", self.assert_logs(member, "before it can tell", 30))
        server.fault = lambda request, body: None
        wait_for(member.healthy, "the founding")


class Targets(backup_support.Case):
    def test_directory_that_is_unusable_and_then_emptied(self):
        self.target.write_text("not a directory")
        (member,) = self.members(1)
        member.start()
        revision = put(member, "a")
        self.assertIn(str(self.target), self.assert_logs(member, "backup failed"))
        self.assertEqual(metric(member, "revision"), 0)
        self.target.unlink()
        wait_for_backup(member, revision)
        self.target.rename(self.target.with_name("moved"))
        revision = put(member, "b")
        member.stop()  # the log repeats an error only after 30 s
        member.start()
        (record,) = re.findall(r'start a new backup with: rm ([^"]+)', self.assert_logs(member, "no longer has the backup"))
        self.assertFalse(self.target.exists())
        os.remove(record)
        wait_for_backup(member, revision)
        self.assertEqual(pairs(self.restored()), pairs(member))

    def test_a_stale_copy_below_the_mount_point(self):
        member = self.member()
        wait_for_backup(member, put(member, "a"))
        member.stop()
        stale = shutil.copytree(self.target, self.target.with_name("stale"))
        member.start()
        revision = put(member, "b")
        wait_for_backup(member, revision)
        member.stop()
        share = self.target.rename(self.target.with_name("share"))
        stale.rename(self.target)
        member.start()
        self.assert_logs(member, "no longer has the backup")
        self.target.rename(stale)
        share.rename(self.target)
        wait_for_backup(member, revision)
        self.assertEqual(pairs(self.restored()), pairs(member))

    def test_one_member_starts_a_new_backup_for_all(self):
        members = self.members(3)
        start_together(*members)
        for member in members:
            wait_for_backup(member, 1)
        self.target.rename(self.target.with_name("moved"))
        revision = put(members[0], "k")
        for member in members:
            self.assert_logs(member, "no longer has the backup")
        (members[1].data_dir / "member/seen-backup").unlink()
        for member in members:
            wait_for_backup(member, revision)
        self.assertEqual(values(self.restored()), {"k": "v"})

    def test_full_and_hung_server(self):
        server = S3Server()
        self.addCleanup(server.stop)
        self.target, self.environment = "s3://backups", server.environment
        member = self.member()
        server.full = True
        revision = put(member, "a")
        self.assertIn("StorageFull", self.assert_logs(member, "backup failed"))
        wait_for(lambda: metric(member, "age_seconds") > 3, "the age to grow")
        server.full = False
        for key in "bcd":  # more segments than a listing page holds
            wait_for_backup(member, revision)
            revision = put(member, key)
        wait_for_backup(member, revision)
        wait_for(lambda: metric(member, "age_seconds") < 2, "the age to recover")
        self.assertEqual(len(self.generations()), 1)
        self.assertEqual(pairs(self.restored()), pairs(member))

        server.responding.clear()
        wait_for(lambda: metric(member, "age_seconds") > 1.5, "a request to hang")
        put(member, "served")
        self.assertEqual(member.stop(timeout_s=10), -signal.SIGTERM)
        self.assertIn("stopping without a final write", member.log())

    def test_objects_larger_than_one_response(self):
        server = S3Server()
        self.addCleanup(server.stop)
        self.target, self.environment = "s3://backups", server.environment
        member = self.member("--max-request-bytes=20000000", "--backup-snapshot-interval=1s")
        revision = put(member, "large", os.urandom(17 << 20))
        wait_for(lambda: self.generations()[0]["snapshots"][-1]["revision"] == revision, "a snapshot with several parts")
        member.stop()
        self.assertRegex(self.tool("backup", "verify", self.target), rf"revision {revision} .* matches the replayed log")


if __name__ == "__main__":
    support.main()
