#!/usr/bin/env tests/python
"""DATA-DIR/member is deleted under a running member."""

import shutil
import time

from tests.cluster import support
from tests.cluster.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for

REASON = "data files were deleted"


class DeletedFiles(Case):
    def delete(self, *members):
        for member in members:
            shutil.rmtree(member.data_dir / "member")
        for member in members:
            wait_for(lambda member=member: REASON in member.log(), "the member to notice", 15)
            self.assertEqual(cluster.http_get(member.health_port, "/readyz")[0], 503)

    def assert_saves(self, member, *flags):
        snapshot = member.directory / "saved.db"
        self.ctl(member, *flags, "snapshot", "save", snapshot)
        self.assertIn(b"the only copy", snapshot.read_bytes())

    def test_a_single_member_refuses_writes_and_saves_a_snapshot(self):
        member = self.members(1)[0]
        self.ctl(member, "put", "k", "the only copy")
        self.ctl(member, "user", "add", "root:pw")
        self.ctl(member, "auth", "enable")
        self.delete(member)
        self.refused(member, REASON, "--user=root:pw", "put", "k", "lost")
        self.assertIn(REASON, self.ctl(member, "--user=root:pw", "endpoint", "status"))
        self.assert_saves(member, "--user=root:pw")

    def test_a_directory_that_takes_its_place_is_neither_trusted_nor_overwritten(self):
        member = self.members(1)[0]
        self.ctl(member, "put", "k", "the only copy")
        time.sleep(2.5)  # the member has listed its files
        other = shutil.copytree(member.data_dir, member.data_dir.with_suffix(".other"))
        member.pause()
        member.data_dir.rename(member.data_dir.with_suffix(".hidden"))
        other.rename(member.data_dir)
        member.resume()
        wait_for(lambda: REASON in member.log(), "the member to notice", 15)
        self.refused(member, REASON, "put", "k", "lost")
        self.refused(member, REASON, "defrag")

    def test_one_deleted_log_segment_is_noticed(self):
        member = self.members(1)[0]
        self.ctl(member, "put", "k", "the only copy")
        max((member.data_dir / "member/wal").glob("*.wal")).unlink()
        wait_for(lambda: REASON in member.log(), "the member to notice", 15)
        self.refused(member, REASON, "put", "k", "lost")
        self.assert_saves(member)

    def test_members_keep_running_if_all_have_lost_their_files(self):
        members = self.members(3)
        self.ctl(members[0], "put", "k", "the only copy")
        self.delete(*members)
        until = time.monotonic() + 4  # longer than a member waits before it may exit
        while time.monotonic() < until:
            for member in members:
                self.refused(member, REASON, "put", "k", "lost")
        self.assert_saves(members[0])

    def test_a_member_leaves_a_cluster_that_still_writes(self):
        members = self.members(3)
        leader, other = members.leader(), members.followers()[0]
        self.delete(leader)
        wait_for(lambda: support.etcdctl(other, "put", "k", "v")[0] == 0 and not leader.alive(), "the member to exit")
        self.assertGreater(leader.process.returncode, 0)
        self.assertIn("replace this member", leader.log())
        self.assertEqual(len(members.running()), 2)


if __name__ == "__main__":
    support.main()
