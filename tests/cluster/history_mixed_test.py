#!/usr/bin/env tests/python
"""Histories in clusters and files that are shared with etcd."""

import pathlib
import shutil

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, call, put
from tests.cluster.history_support import WAITING, HistoryCase, keys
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
