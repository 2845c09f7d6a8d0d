#!/usr/bin/env tests/python
"""--join, and the cases in which the autopilot must leave the membership alone."""

import signal

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, wipe
from tests.lib.cluster import wait_for


class Join(AutopilotCase):
    def test_growing_from_one_then_losing_and_removing_members(self):
        members = self.cluster(count=1)
        founder = members[0]
        joiners = [self.newcomer(members, f"n{i}", founder) for i in range(3)]
        for member in joiners:
            member.spawn()
        for member in joiners:
            self.await_member(member)

        # Its command line names no other member, and must not start a second cluster.
        former = self.await_member(founder)
        wipe(founder)
        founder.spawn()
        self.await_member(founder, former)

        for member in (joiners[2], founder):
            identity = self.await_member(member)
            member.stop()
            wait_for(lambda i=identity, m=member: self.call(joiners[0], "/v3/cluster/member/remove", {"ID": i})
                     and m.name not in (self.listed(joiners[0]) or [m.name]), "the removal")
            member.spawn()
            self.assertEqual(member.process.wait(30), 0)
            self.assertEqual([each.name for each in member.data_dir.iterdir()], ["member"])
        self.assertEqual(sorted(self.listed(joiners[0])), ["n0", "n1"])

    def test_an_operators_learner_stays_one_and_stays_removed(self):
        members = self.cluster("--max-learners=2", count=1)
        learner = members.add("learner", "--learner")
        learner.spawn()
        former = wait_for(lambda: self.listed(members[0]).get("learner"), "the learner")["ID"]
        self.assertEqual(int(former), int(learner.id, 16))
        wipe(learner)
        learner.spawn()
        wait_for(lambda: self.listed(members[0]).get("learner", {}).get("ID", former) != former, "a new ID")
        # A promotion would take precedence over this join.
        joiner = self.newcomer(members, "joiner", learner)
        joiner.spawn()
        self.await_member(joiner)
        entry = self.listed(joiner)["learner"]
        self.assertTrue(entry["isLearner"])

        wipe(learner)
        self.ctl(joiner, "member", "remove", f"{int(entry['ID']):x}")
        learner.spawn()
        self.assertEqual(learner.process.wait(30), 1)
        self.assertIn("it was removed or never added", learner.log())

    def test_two_wiped_members_do_not_outvote_the_third(self):
        survivor, *wiped = self.cluster()
        survivor.stop()
        for member in wiped:
            wipe(member)
        for advice in ("a missing one may have data", "--force-new-cluster"):
            for member in wiped:
                member.spawn()
            for member in wiped:
                await_log(member, advice)
            for member in wiped:
                self.assertEqual(member.stop(), -signal.SIGTERM)
                self.assertFalse(member.data_dir.exists())
            if not survivor.alive():
                survivor.spawn()
        await_log(survivor, "there is no healthy majority")
        self.assertEqual(self.metric(survivor, "gatehouse_autopilot_blocked"), 1)

        survivor.stop()
        survivor.argv.append("--force-new-cluster")
        survivor.start()
        for member in wiped:
            member.argv.append(f"--join={survivor.peer_url}")
            member.spawn()
        for member in wiped:
            self.await_member(member)


if __name__ == "__main__":
    support.main()
