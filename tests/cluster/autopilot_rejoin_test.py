#!/usr/bin/env tests/python
"""With --autopilot, a member without usable data rejoins with an unchanged command line."""

import shutil

from tests.cluster import support
from tests.cluster.autopilot_support import CANARY, AutopilotCase, call, corrupt, put, wipe
from tests.lib import certificates
from tests.lib.cluster import wait_for


class Rejoin(AutopilotCase):
    def test_wiped_with_authentication_and_peer_tls(self):
        tls = certificates.make(support.WORK / "tls")
        members = self.prepare(f"--peer-cert-file={tls.cert}", f"--peer-key-file={tls.key}", "--peer-client-cert-auth",
                               f"--peer-trusted-ca-file={tls.ca}", "--bcrypt-cost=4", "--election-timeout=1000")
        for member in members:
            for peer in members:
                member.argv = [word.replace(peer.peer_url, peer.peer_url.replace("http", "https")) for word in member.argv]
        self.start(members)
        victim = members.leader()
        former = self.await_member(victim)
        self.ctl(victim, "user", "add", "root:pw")
        self.ctl(victim, "auth", "enable")
        self.login = {"name": "root", "password": "pw"}
        wipe(victim)
        victim.spawn()
        self.await_member(victim, former)
        self.assertEqual(len(self.listed(victim)), 3)
        self.assertIn("empty", self.await_actions(victim, "remove", "add-learner")[0]["reason"])
        self.assertNotIn("autopilot", call(victim, "/ui/members"))
        self.assertIn("user name is empty", put(victim, "anonymous"))

    def test_stale_and_damaged_data_is_set_aside(self):
        # The leader must stay: only it knows what the stale member had acknowledged.
        members = self.cluster(*support.SHORT_LOG, "--election-timeout=2000")
        leader, victim = members.leader(), members.followers()[0]
        data, copy = victim.data_dir / "member", members.directory / "copy"
        victim.stop()
        shutil.copytree(data, copy)
        victim.start()
        support.put_many(leader, 150)

        def old_copy():
            shutil.rmtree(data)
            shutil.copytree(copy, data)

        def truncated_database():
            (data / "snap/db").write_bytes((data / "snap/db").read_bytes()[:9000])

        def missing_log():
            shutil.rmtree(data / "wal")

        # The second time, the copy belongs to a member that has been removed.
        for number, damage in enumerate([old_copy, truncated_database, missing_log, old_copy], 1):
            former = self.await_member(victim)
            victim.stop()
            damage()
            victim.spawn()
            self.await_member(victim, former)
            self.assertTrue((victim.data_dir / f"set-aside-{number}/member/snap/db").exists())
        members.assert_same()

    def test_a_corrupt_leader_is_outvoted_by_its_followers(self):
        members = self.cluster()
        victim, *others = members
        before = [self.await_member(member) for member in members]
        corrupt(victim, checksums=False)
        victim.argv.append("--corrupt-check-time=1s")
        victim.start()
        members.make_leader(victim)
        self.await_member(victim, before[0])
        self.assertEqual([self.await_member(member) for member in others], before[1:])
        self.assertIn(CANARY.upper().encode(), (victim.data_dir / "set-aside-1/member/snap/db").read_bytes())
        wait_for(lambda: put(victim, "after") is None, "a write")
        members.assert_same()


if __name__ == "__main__":
    support.main()
