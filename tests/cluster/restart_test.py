#!/usr/bin/env tests/python
"""What a member that was stopped owes the others, and what they owe it, when it ends and when it is started again."""

import signal
import threading
import time

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, Case, etcdctl, without_first_start
from tests.lib import cluster
from tests.lib.cluster import wait_for


class Restart(Case):
    def test_a_compaction_that_was_cut_short_goes_on(self):
        """By itself: nobody compacts again, and nothing else is written."""
        members = self.members(1, "--compaction-batch-limit=10", "--compaction-sleep-interval=50ms")
        member = members[0]
        for end in (member.kill, member.stop):
            support.put_many(member, 1000, size=10)
            revision = members.status(member)["header"]["revision"]
            finished = f'"finished scheduled compaction","compact-revision":{revision}'
            self.ctl(member, "compact", revision)
            end()
            self.assertNotIn(finished, member.log())
            member.start()
            wait_for(lambda finished=finished: finished in member.log(), "the compaction to end")

    def test_a_physical_compaction_is_awaited_until_its_end_or_the_members(self):
        """It may take longer than a request may, here 5.8 s."""
        members = self.members(1, "--compaction-batch-limit=10", "--compaction-sleep-interval=150ms")
        member = members[0]

        def compact():
            return etcdctl(member, "--command-timeout=25s", "compact", "--physical", members.status(member)["header"]["revision"])
        support.put_many(member, 1000, size=10)  # 50 batches with something to remove
        began = time.monotonic()
        code, _, said = compact()
        self.assertEqual(code, 0, said)
        self.assertGreater(time.monotonic() - began, 7)
        support.put_many(member, 3000, size=10)
        stopping = threading.Timer(7, member.stop)
        stopping.start()
        self.assertIn("code = Unavailable", compact()[2])
        stopping.join()
        self.assertIn(member.process.returncode, (0, -signal.SIGTERM))

    def test_peers_with_tls_need_no_flags_of_a_first_start(self):
        """Which of the peers speak TLS is in the data directory."""
        members = self.members_of([MEMBER_BINARY()] * 3, start=False)
        for member in members:
            member.argv = [word.replace("http:", "https:") if "peer" in flag or flag == "--initial-cluster" else word
                           for flag, word in zip(["", *member.argv], member.argv)] + ["--peer-auto-tls"]
        members.start()
        self.ctl(members[0], "put", "a", "b")
        for member in members:
            member.kill()
        for member in members:
            member.argv = without_first_start(member.argv)
            member.spawn()
        wait_for(lambda: etcdctl(members[1], "put", "a", "c")[0] == 0, "a leader")
        members.assert_same()

    def test_leadership_goes_to_a_member_that_is_there(self):
        members = self.members(5)
        support.prevent_elections(members)
        for end in (lambda member: member.kill(), lambda member: member.process.send_signal(signal.SIGTERM)):
            leader = members.leader()
            # Of those that have as much of the log the first is asked.
            gone = min(members.followers(), key=lambda member: int(members.id_of(member), 16))
            through = next(member for member in members if member not in (leader, gone))
            end(gone)
            leader.process.send_signal(signal.SIGTERM)
            leader.process.wait(support.CALL_TIMEOUT_S)
            wait_for(lambda through=through: etcdctl(through, "put", "a", "b")[0] == 0, "a write", support.CALL_TIMEOUT_S)
            for member in (gone, leader):
                member.stop()
                member.start()

    def test_an_heir_that_is_stopped_during_its_election_passes_leadership_on(self) -> None:
        members = self.members(5)
        # The leader asks another heir after three heartbeats. If the first is only waiting for its disk, they split the vote.
        support.prevent_elections(members, "--heartbeat-interval=500")
        for delay_ms in (0.2, 0.4, 0.6, 0.8, 1, 1.3, 1.6, 2):  # some are before its election, some after
            leader = members.leader()
            heir = min(members.followers(), key=lambda member: int(members.id_of(member), 16))
            through = next(member for member in members if member not in (leader, heir))
            leader.process.send_signal(signal.SIGTERM)
            time.sleep(delay_ms / 1000)
            heir.process.send_signal(signal.SIGTERM)
            for member in (heir, leader):
                member.process.wait(support.CALL_TIMEOUT_S)
            wait_for(lambda through=through: etcdctl(through, "put", "a", "b")[0] == 0, f"a write, {delay_ms} ms", support.CALL_TIMEOUT_S)
            for member in (heir, leader):
                member.stop()
                member.start()

    def test_a_check_for_corruption_asks_members_only(self):
        """Another cluster has come to listen at the URL of a member."""
        members = self.members(3, "--corrupt-check-time=50ms", "--compact-hash-check-time=50ms",
                               "--feature-gates=CompactHashCheck=true")
        support.put_many(members[0], 100)
        members.assert_same()
        gone, leader = members.followers()[0], members.leader()
        gone.kill()
        other = cluster.Member(MEMBER_BINARY(), "other", (cluster.free_port(), int(gone.peer_url.rpartition(":")[2]),
                                                          cluster.free_port()), f"other={gone.peer_url}", members.directory, [], None)
        self.keep(other)
        other.start()
        support.put_many(other, 200)
        self.ctl(other, "compact", 100)
        seen = leader.log().count("finished peer corruption check")
        wait_for(lambda: leader.log().count("finished peer corruption check") > seen + 3, "checks")
        self.assertEqual(self.ctl(leader, "alarm", "list"), "")
        other.kill()
        gone.start()
        members.assert_same()


if __name__ == "__main__":
    support.main()
