#!/usr/bin/env tests/python
"""Members that stay out of their cluster return when the printed remedy is followed to the letter."""

import re
import shutil

from tests.cluster import support
from tests.cluster.autopilot_support import put, wipe
from tests.cluster.history_support import keys
from tests.cluster.remedy_support import RemedyCase, await_problem, change_members, force, move, run_tool
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for


class Remedies(RemedyCase):
    def assert_refuses_to_start(self, member: cluster.Member) -> None:
        member.spawn()
        self.assertEqual(member.process.wait(60), 1)
        self.assertIn("has lost data", member.log())

    def test_all_hosts_are_reverted_and_one_boots_early(self) -> None:
        members = self.start(self.plain("--election-timeout=2000"))
        for member in members:
            member.kill()
            shutil.copytree(member.data_dir, member.data_dir.with_suffix(".volume"))
        members.start()
        early = members.followers()[0]
        others = [each for each in members if each is not early]
        support.put_many(early, 20)
        self.attach(early)
        self.assert_refuses_to_start(early)
        for member in others:
            self.attach(member)
        for member in others:
            member.spawn()
        self.assert_refuses_to_start(early)
        self.await_member(others[0])
        self.follow(await_problem(members.endpoint, f"{early.name} does not answer.*member remove"), early, others[0])
        self.await_health(members)

    def test_a_wiped_member_starts_with_the_state_existing(self) -> None:
        members = self.start(self.plain())
        wiped = members[0]
        wipe(wiped)
        wiped.argv.append("--initial-cluster-state=existing")
        self.assert_refuses_to_start(wiped)
        remedy = wiped.log().partition("has lost data")[2]
        self.follow(remedy.replace("NAME", wiped.name).replace("URL", wiped.peer_url), wiped, members[1])
        self.await_health(members)

    def force_after_an_outage(self, members: EtcdCluster) -> None:
        self.agreed(self.start(members))
        for member in members:
            member.stop()
        force(members[0])
        self.assertIsNone(put(members[0], "later"))
        for member in members[1:]:
            member.spawn()

    def test_the_first_remedy_after_an_intended_force_keeps_every_write(self) -> None:
        members = self.plain()
        self.force_after_an_outage(members)
        remedies = {each: await_problem(each.endpoint, f"{each.name}: abandoned: .*has every revision") for each in members[1:]}
        for member, remedy in remedies.items():
            self.follow(remedy.partition("(2)")[0], member, members[0])
            self.assertIn("later", keys(member))
        self.await_health(members)

    def test_the_abandoned_member_of_two_keeps_its_data(self) -> None:
        members = self.members_of([support.MEMBER_BINARY()] * 2, start=False)
        self.force_after_an_outage(members)
        await_problem(members.endpoint, "abandoned: .*then restart this member once with --force-new-cluster")
        self.detach(members[0])
        force(members[1])
        self.assertEqual(keys(members[1]), ["canary"])

    def test_a_registered_peer_url_is_dead(self) -> None:
        members = self.start(self.plain())
        moved, dead = members[0], members[0].peer_url
        moved.stop()
        wait_for(lambda: put(members[1], "later") is None, "a write")
        move(moved)
        moved.start()
        remedy = await_problem(members.endpoint, f"cannot reach m0 at its registered peer URL {dead}")
        change_members(members[1], *re.findall("`gatehousectl (.*?)`", remedy)[0].replace("NEW-URL", moved.peer_url).split())
        self.await_health(members)

    def test_the_peer_url_of_a_sole_member_is_dead(self) -> None:
        (member,) = self.members_of([support.MEMBER_BINARY()])
        dead = member.peer_url
        self.assertNotIn("peer URL", run_tool(member.endpoint, "doctor").stdout)
        member.stop()
        move(member)
        member.start()
        report = run_tool(member.endpoint, "doctor").stdout
        self.assertIn(f"registered peer URL {dead}", report)
        change_members(member, *re.findall("`gatehousectl (.*?NEW-URL)`", " ".join(report.split()))[0].replace("NEW-URL", member.peer_url).split())
        self.assertNotIn("peer URL", run_tool(member.endpoint, "doctor").stdout)

    def test_a_member_was_added_with_a_wrong_url(self) -> None:
        for words, pattern in ((["--learner"], "`gatehousectl (member remove .*?)`"), ([], "restart m0 once with --force-new-cluster")):
            members = self.members_of([support.MEMBER_BINARY()])
            change_members(members[0], "member", "add", "m1", f"--peer-urls=http://127.0.0.1:{cluster.free_port()}", *words)
            remedy = await_problem(members[0].endpoint, "has never started.*" + pattern)
            if words:
                change_members(members[0], *re.findall(pattern, remedy)[0].split())
            else:
                force(members[0])
            self.await_health(members)


if __name__ == "__main__":
    support.main()
