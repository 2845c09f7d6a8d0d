#!/usr/bin/env python3
"""With --autopilot, a member on a copy of its data votes only when that cannot lose a write."""

import os
import shutil

from autopilot_support import AutopilotCase, await_log, put
from history_support import keys

import support
from support import cluster, wait_for

ABSTAINS = "runs on a copy of its data and does not vote"


def move_to_new_volume(member: cluster.Member) -> None:
    member.stop()
    former = member.data_dir.rename(member.data_dir.with_suffix(".former"))
    shutil.copytree(former, member.data_dir)
    shutil.rmtree(former)


class Copies(AutopilotCase):
    def test_an_older_copy_waits_for_the_member_with_the_last_write(self) -> None:
        members = self.cluster()
        victim, lagging, holder = members.all
        lagging.kill()
        victim.stop()
        copy = shutil.copytree(victim.data_dir, members.directory / "copy")
        victim.start()
        wait_for(lambda: put(holder, "last") is None, "a write")
        holder.kill()
        victim.kill()
        shutil.copytree(copy, victim.data_dir, dirs_exist_ok=True)  # in place, so every file keeps its inode
        victim.spawn()
        lagging.spawn()
        await_log(victim, f"{ABSTAINS}, because the last writes may exist only on {holder.name}.")
        self.assertEqual(self.metric(victim, "gatehouse_autopilot_blocked"), 1)
        holder.spawn()
        for member in members.all:
            self.await_member(member)
            self.assertEqual(keys(member), ["canary", "last"])

    def test_the_operator_accepts_a_copy(self) -> None:
        moved, _, lost = self.cluster().all
        lost.kill()
        move_to_new_volume(moved)
        moved.spawn()
        consent = moved.data_dir / "member/accept-copy"
        await_log(moved, f"create the file {consent}")
        consent.touch()
        self.await_member(moved)
        self.assertFalse(consent.exists())

    def test_all_members_move_at_once(self) -> None:
        for count in 1, 3:
            members = self.cluster(count=count)
            before = [self.await_member(member) for member in members.all]
            for member in members.all:
                move_to_new_volume(member)
            members.start()
            self.assertEqual([self.await_member(member) for member in members.all], before)

            # Neither the finished move nor a change of ownership makes a bare majority wait.
            for member in members.all:
                await_log(member, "copy of its data, and has caught up")
                member.stop()
            for member in members.all[:2]:
                os.chown(member.data_dir / "member/provenance", os.getuid(), os.getgid())
                member.spawn()
            self.await_member(members[0])


if __name__ == "__main__":
    support.main()
