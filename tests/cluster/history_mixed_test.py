#!/usr/bin/env tests/python
"""Histories in clusters and files that are shared with etcd."""

import pathlib
import shutil

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, call, put, wipe
from tests.cluster.history_support import WAITING, HistoryCase, keys, tool
from tests.cluster.remedy_support import RemedyCase, await_problem
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for


def switch(member: cluster.Member, program: pathlib.Path) -> None:
    member.stop()
    member.argv[0] = str(program)
    member.start()


class MixedCase(HistoryCase):
    def upgrade_roll_back_and_force(self, other: pathlib.Path) -> None:
        ours = support.MEMBER_BINARY()
        members = self.start(self.members_of([other] * 3, support.SHORT_LOG, start=False))
        first, second, third = members
        switch(first, ours)
        adopted = self.agreed(members)

        # The only member that knows the ID is down, so the next one must not choose another.
        first.stop()
        switch(second, ours)
        members.make_leader(third)
        support.put_many(third, 250)
        self.assertEqual(self.history(second)["id"], "unknown")
        first.start()
        await_log(first, "applied snapshot")
        self.assertEqual(self.agreed(members), adopted)
        members.assert_same()
        wait_for(lambda: len({call(each, "/v3/maintenance/hash", {})["hash"] for each in members}) == 1, "equal databases")

        for member, program in (first, other), (first, ours), (third, ours):
            switch(member, program)
        self.assertEqual(self.agreed(members), adopted)

        second.kill()
        third.kill()
        first.argv.append("--force-new-cluster")
        switch(first, other)
        first.argv.pop()
        switch(first, ours)
        self.assertNotEqual(self.agreed(members), adopted)
        self.assertIn(f"from {adopted}", self.history(first)["description"])

    def restore_with_each(self, *programs: pathlib.Path) -> None:
        members = self.start(self.plain())
        seen = {self.agreed(members)}
        self.save(members)
        for program in programs:
            self.restore_in_turn(members, program)
            seen.add(self.agreed(members))
        self.assertEqual(len(seen), 1 + len(programs))


class WithEtcd(MixedCase):
    def test_etcd(self) -> None:
        self.upgrade_roll_back_and_force(support.stock_37())

    def test_restored_by_etcdutl(self) -> None:
        self.restore_with_each(cluster.oracle_go_bin() / "etcdutl")

    def test_a_restored_snapshot_of_etcd_34_refuses_the_former_data(self) -> None:
        etcd = cluster.server_binary(cluster.ETCD_34)
        members = self.start(self.members_of([etcd] * 3, start=False))
        restored, former, _ = members
        self.save(members)
        self.ctl(former, "put", "later", "v")
        for member in members:
            member.stop()
            member.argv[0] = str(support.MEMBER_BINARY())
        former.spawn()
        for program in cluster.oracle_go_bin() / "etcdutl", pathlib.Path(etcd).with_name("etcdctl"), None:
            self.restore(members, restored, program=program)
            restored.spawn()
            await_log(restored, WAITING)
            self.assertIn("(revision 2, 1 keys), and", restored.log())
            self.assertFalse(restored.healthy())
            self.assertEqual(keys(former), ["canary", "later"])

    def test_a_late_member_joins_a_restore_that_began_under_etcd(self) -> None:
        members = self.start(self.plain())
        late, *early = members
        self.save(members)
        for member in members:
            self.restore(members, member)
        for member in early:
            member.argv[0] = str(support.stock_37())
            member.spawn()
        wait_for(lambda: put(early[0], "later") is None, "a write")
        for member in early:
            switch(member, support.MEMBER_BINARY())
        late.start()
        self.agreed(members)
        members.assert_same()


class WrongDirectories(HistoryCase):
    def test_a_restore_admits_only_the_same_restore_by_any_tool(self) -> None:
        members = self.start(self.members_of([support.stock_37()] * 3, start=False))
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
        self.restore(members, third, *bump, program=cluster.oracle_go_bin() / "etcdutl")
        third.start()
        self.agreed(members)

    def test_migration_with_the_wrong_directory(self) -> None:
        members = self.start(self.members_of([support.stock_37()] * 3, start=False))
        for member in members:
            member.argv[0] = str(support.MEMBER_BINARY())
            member.argv.append("--autopilot")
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

    def test_a_majority_is_migrated_with_empty_directories(self) -> None:
        members = self.start(self.members_of([support.stock_37()] * 3, support.SHORT_LOG, start=False))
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

    def test_one_member_is_migrated_with_the_directory_of_a_former_cluster(self) -> None:
        members = self.start(self.members_of([support.stock_37()] * 3, support.SHORT_LOG, start=False))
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
        for member in members:
            member.argv.append("--autopilot")
        for member in others:
            switch(member, support.MEMBER_BINARY())
        mistaken.argv[0] = str(support.MEMBER_BINARY())
        mistaken.spawn()
        await_log(mistaken, "has committed writes that the leader lacks")
        wait_for(lambda: put(others[0], "still") is None, "the majority to write")
        self.assertEqual(keys(others[0]), ["canary", "still"])
        self.assertEqual(len(keys(mistaken)), 251)


class MigratedAgain(RemedyCase):
    def with_a_copy(self) -> EtcdCluster:
        """Three etcd members, led by the second. attach() returns the first to an earlier copy of its directory."""
        members = self.start(self.members_of([support.stock_37()] * 3, ["--election-timeout=2000"], start=False))
        members[0].stop()
        shutil.copytree(members[0].data_dir, members[0].data_dir.with_suffix(".volume"))
        members[0].start()
        members.make_leader(members[1])
        return members

    def test_after_etcd_has_run_on_a_refused_directory(self) -> None:
        members = self.with_a_copy()
        host = members[0]

        def migrate() -> None:
            host.stop()
            host.argv[0] = str(support.MEMBER_BINARY())
            host.spawn()
            self.assertEqual(host.process.wait(60), 1)
            self.assertIn("has lost data", host.log())
        support.put_many(host, 20)
        self.attach(host)
        migrate()
        members.make_leader(members[2])  # which does not know what the host has acknowledged
        switch(host, support.stock_37())
        migrate()
        self.follow(await_problem(members.endpoint, "m0 does not answer.*member remove"), host, members[1])
        self.await_health(members)

    def test_after_a_rollback_to_a_copy(self) -> None:
        members = self.with_a_copy()
        host, identity = members[0], members.id_of(members[0])
        for member in members:
            switch(member, support.MEMBER_BINARY())
        self.agreed(members)
        members.make_leader(members[1])
        self.attach(host)
        members.make_leader(members[2])
        switch(host, support.stock_37())
        host.stop()
        host.argv[0] = str(support.MEMBER_BINARY())
        host.spawn()
        remedy = await_problem(members.endpoint, "m0: other_history: .*member add")
        self.follow(remedy.replace("ID` for its entry in `member list`", f"{identity}`"), host, members[1])
        self.await_health(members)


if __name__ == "__main__":
    support.main()
