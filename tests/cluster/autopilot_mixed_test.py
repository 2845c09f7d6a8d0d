#!/usr/bin/env tests/python
"""The autopilot in a cluster that etcd leads."""

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, corrupt, put, wipe
from tests.lib.cluster import wait_for


class Mixed(AutopilotCase):
    def mixed(self, etcds):
        binaries = [support.stock_37()] * etcds + [support.MEMBER_BINARY()] * (3 - etcds)
        members = self.members_of(binaries, [*support.SHORT_LOG, "--corrupt-check-time=1s"], start=False)
        for member in members[etcds:]:
            member.argv.append("--autopilot")
        return self.start(members)

    def test_a_follower_repairs_for_an_etcd_leader(self):
        members = self.mixed(etcds=1)
        support.put_many(members[0], 250)
        for victim, damage in ((members[1], wipe), (members[2], corrupt)):
            members.make_leader(members[0])
            former = self.await_member(victim)
            damage(victim)
            victim.spawn()
            self.await_member(victim, former)
        wait_for(lambda: put(members[0], "after") is None, "a write")
        members.assert_same()

    def test_the_only_member_with_autopilot_asks_for_an_operator(self):
        members = self.mixed(etcds=2)
        etcd, _, victim = members
        former = self.await_member(victim)
        wipe(victim)
        victim.spawn()
        await_log(victim, "no running member has --autopilot")
        for command in (["remove", f"{int(former):x}"], ["add", victim.name, f"--peer-urls={victim.peer_url}"]):
            wait_for(lambda words=command: support.etcdctl(etcd, "member", *words)[0] == 0, f"member {command[0]}")
        self.await_member(victim, former)


if __name__ == "__main__":
    support.main()
