#!/usr/bin/env tests/python
"""Histories in clusters and files that are shared with the last release before histories."""

import pathlib
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, put, wipe
from tests.cluster.history_mixed_test import MixedCase, switch
from tests.cluster.history_support import WAITING, keys, tool
from tests.lib import cluster
from tests.lib.cluster import wait_for


def previous_member() -> pathlib.Path:
    done = subprocess.run([cluster.ROOT / "tests/compatibility/previous_release", "programs", "5d0c108"],
                          stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode == cluster.SKIPPED:
        raise cluster.NotHere("the Git history does not reach back to 5d0c108")
    done.check_returncode()
    return pathlib.Path(done.stdout.strip()) / "gatehouse-member"


class WithEarlierRelease(MixedCase):
    def test_previous_release(self) -> None:
        self.upgrade_roll_back_and_force(previous_member())

    def test_restored_by_other_tools(self) -> None:
        self.restore_with_each(cluster.oracle_go_bin() / "etcdutl", previous_member().with_name("gatehousectl"))

    def test_a_restore_admits_only_the_same_restore_by_any_tool(self) -> None:
        members = self.start(self.members_of([previous_member()] * 3, start=False))
        first, second, third = members
        self.save(members)
        self.ctl(third, "put", "later", "v")
        for member in members:
            member.stop()
            member.argv[0] = str(support.MEMBER_BINARY())
        bump = "--bump-revision=1000", "--mark-compacted"
        self.restore(members, first, *bump)
        self.restore(members, second, *bump, program=cluster.oracle_go_bin() / "etcdutl")
        third.spawn()
        first.spawn()
        await_log(third, WAITING)  # before the restore's first election
        second.start()
        self.await_member(first)
        self.assertEqual([keys(each) for each in members], [["canary"], ["canary"], ["canary", "later"]])
        findings = tool("--endpoints", first.endpoint, "doctor", code=1)
        self.assertRegex(findings, "problem +history")
        self.assertNotIn("entries behind", findings)

        self.restore(members, third)
        third.spawn()
        await_log(third, "(revision 2, 1 keys), and")
        self.restore(members, third, *bump, program=previous_member().with_name("gatehousectl"))
        third.start()
        self.agreed(members)

    def test_upgrade_with_the_wrong_directory(self) -> None:
        members = self.start(self.members_of([previous_member()] * 3, ["--autopilot"], start=False))
        for member in members:
            member.argv[0] = str(support.MEMBER_BINARY())
        self.found_by_accident(members)
        accident = self.agreed(members)
        self.attach(members[0])
        members[0].spawn()
        await_log(members[0], WAITING)
        wait_for(lambda: put(members[1], "still") is None, "the majority to write")
        for member in members[1:]:
            self.attach(member)
            member.start()
        self.assertNotEqual(self.agreed(members), accident)
        self.assertEqual([keys(member) for member in members], [["canary"]] * 3)

    def test_a_majority_is_upgraded_with_empty_directories(self) -> None:
        members = self.start(self.members_of([previous_member()] * 3, support.SHORT_LOG, start=False))
        *mistaken, intact = members
        intact.stop()
        for member in members:
            member.argv[0] = str(support.MEMBER_BINARY())
        for member in mistaken:
            self.detach(member)
        for member in mistaken:
            member.spawn()
        wait_for(lambda: put(mistaken[0], "accident") is None, "a write")
        support.put_many(mistaken[0], 250)  # enough to send a snapshot
        intact.spawn()
        await_log(intact, WAITING)
        self.assertEqual(keys(intact), ["canary"])
        for member in mistaken:
            self.attach(member)
            member.start()
        self.assertEqual([keys(member) for member in members], [["canary"]] * 3)

    def test_one_member_is_upgraded_with_the_directory_of_a_former_cluster(self) -> None:
        members = self.start(self.members_of([previous_member()] * 3, ["--autopilot", *support.SHORT_LOG], start=False))
        mistaken, *others = members
        for member in members.members * 2:  # later terms and a longer log win any election
            members.make_leader(member)
        support.put_many(mistaken, 250)
        mistaken.stop()
        self.detach(mistaken)
        for member in others:
            wipe(member)
        self.start(members)
        self.attach(mistaken)
        for member in others:
            switch(member, support.MEMBER_BINARY())
        mistaken.argv[0] = str(support.MEMBER_BINARY())
        mistaken.spawn()
        await_log(mistaken, "has committed writes that the leader lacks")
        wait_for(lambda: put(others[0], "still") is None, "the majority to write")
        self.assertEqual(keys(others[0]), ["canary", "still"])
        self.assertEqual(len(keys(mistaken)), 251)

    def test_a_coordinator_of_the_previous_release_obeys_a_pause(self) -> None:
        programs = [previous_member(), support.MEMBER_BINARY(), support.MEMBER_BINARY()]
        members = self.start(self.members_of(programs, ["--autopilot", "--election-timeout=2000"], start=False))
        coordinator, current, _ = members
        members.make_leader(coordinator)
        tool("--endpoints", current.endpoint, "autopilot", "pause")
        newcomer = self.newcomer(members, "new", coordinator)
        newcomer.spawn()
        await_log(newcomer, "autopilot is waiting to join the cluster")
        self.assertEqual(len(self.listed(current)), 3)
        self.assertNotIn("add-learner", coordinator.log())
        tool("--endpoints", current.endpoint, "autopilot", "resume")
        self.await_member(newcomer)
        self.assertIn("add-learner", coordinator.log())


if __name__ == "__main__":
    support.main()
