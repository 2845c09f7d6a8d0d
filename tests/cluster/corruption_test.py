#!/usr/bin/env tests/python
"""A member whose database file has no checksums and was changed behind its back: it is found, and named."""

import shutil

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, call, without_checksums
from tests.cluster.history_support import tool
from tests.cluster.support import Case, etcdctl
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

GOOD = b"what was written and acknowledged"
EVIL = b"what some other program has done!"


class Corruption(Case):
    def corrupted(self, members, *flags):
        """Changes the database of a follower, which is stopped meanwhile, and starts it again; the follower."""
        follower = members.followers()[0]
        self.ctl(members.leader(), "put", "k", GOOD.decode())
        members.assert_same()
        identity = members.id_of(follower)
        follower.stop()
        file = follower.data_dir / "member/snap/db"
        content = file.read_bytes()
        self.assertIn(GOOD, content)
        file.write_bytes(without_checksums(content.replace(GOOD, EVIL)))
        follower.argv += flags
        follower.spawn()
        return follower, identity

    def alarm_of(self, members, identity):
        def raised():
            code, out, _ = etcdctl(members.leader(), "alarm", "list")
            return code == 0 and out
        self.assertEqual(wait_for(raised, "an alarm"), f"memberID:{int(identity, 16)} alarm:CORRUPT")
        self.refused(members.leader(), "etcdserver: corrupt cluster", "put", "k", "more")

    def test_it_does_not_start_when_it_is_to_check_first(self):
        members = self.members(3)
        follower, identity = self.corrupted(members, "--feature-gates=InitialCorruptCheck=true")
        wait_for(lambda: not follower.alive(), "it to end")
        self.assertEqual(follower.process.returncode, 1)
        self.assertIn(f"{identity} found data inconsistency with peers", follower.log())
        self.ctl(members.leader(), "put", "k", "the others go on")

    def test_a_leader_that_looks_at_intervals_finds_it(self):
        members = self.members(3, "--corrupt-check-time=1s")
        follower, identity = self.corrupted(members)
        self.alarm_of(members, identity)

    def test_a_skipped_write_is_found_and_the_alarm_ends_with_its_cause(self):
        members = self.members(3)
        leader = members.leader()
        follower, identity = self.corrupted(members)
        delete = {"compare": [{"key": b64("k"), "target": "VALUE", "value": b64(GOOD.decode())}],
                  "success": [{"request_delete_range": {"key": b64("k")}}]}
        self.assertTrue(call(leader, "/v3/kv/txn", delete).get("succeeded"))
        wait_for(follower.healthy, "the follower to be healthy")
        leader.stop()
        leader.argv.append("--corrupt-check-time=300ms")
        leader.start()
        members.make_leader(leader)
        self.alarm_of(members, identity)
        self.assertIn("but is behind the leader", leader.log())
        follower.kill()
        wait_for(lambda: etcdctl(leader, "member", "remove", identity)[0] == 0, "the removal")
        wait_for(lambda: etcdctl(leader, "put", "k", "v")[0] == 0, "the alarm to be cleared")

    def test_doctor_finds_a_skipped_last_write_although_the_hashes_agree(self):
        members = self.members(3)
        leader, follower = members.leader(), members.followers()[0]
        lease = 2**42 - 1  # its row has the ID in the key, and as a varint in the value
        self.assertNotIn("code", call(follower, "/v3/lease/grant", {"ID": lease, "TTL": 900}))
        follower.stop()
        file = follower.data_dir / "member/snap/db"
        content = file.read_bytes().replace(lease.to_bytes(8, "big") + b"\x08\xff", (lease - 1).to_bytes(8, "big") + b"\x08\xfe")
        file.write_bytes(without_checksums(content))
        follower.start()
        self.ctl(leader, "put", "k", "v", f"--lease={lease:x}")
        self.assertIn(f"but {follower.name} is up to date at 1", tool("--endpoints", leader.endpoint, "doctor", code=1))

    def test_a_slow_compaction_of_deleted_keys_is_no_mismatch(self):
        members = self.members_of([support.MEMBER_BINARY()] * 3, ["--corrupt-check-time=100ms"], start=False)
        members[0].argv += ["--compaction-batch-limit=1", "--compaction-sleep-interval=20ms"]
        members.start()
        leader = members.leader()
        support.put_many(leader, 50)
        revision = members.status(leader)["header"]["revision"]
        self.ctl(leader, "del", "k", "--prefix")
        self.ctl(leader, "put", "last", "v")
        self.ctl(leader, "del", "last")
        self.ctl(leader, "compact", revision + 2)
        await_log(members[0], "finished scheduled compaction")
        self.assertIn("finished peer corruption check", leader.log())
        self.assertNotIn("hashes differ", leader.log())

    def test_a_member_with_writes_that_the_majority_lost_keeps_them(self):
        members = self.members(3)
        intact, (copied, lagging) = members.leader(), members.followers()
        lagging.stop()
        copied.pause()
        shutil.copytree(copied.data_dir, members.directory / "copy", ignore=shutil.ignore_patterns("*.tmp"))
        copied.resume()
        wait_for(lambda: etcdctl(intact, "put", "k", "acknowledged")[0] == 0, "a write")
        copied.kill()
        intact.stop()
        shutil.rmtree(copied.data_dir)
        (members.directory / "copy").rename(copied.data_dir)
        for _ in range(3):  # beyond the terms that the lost writes can have
            for member in (copied, lagging):
                member.kill()
            copied.spawn()
            lagging.start()
        intact.spawn()
        await_log(intact, "the cluster has lost writes")
        intact.await_port(intact.client_port)
        self.assertIn("the leader lacks", call(intact, "/v3/kv/range", {"key": b64("k")})["message"])
        self.ctl(intact, "snapshot", "save", members.directory / "saved.db")
        self.assertIn(b"acknowledged", (members.directory / "saved.db").read_bytes())

    def test_a_compaction_shows_it(self):
        members = self.members(3, "--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=1s")
        follower, identity = self.corrupted(members)
        wait_for(follower.healthy, "the follower to be healthy")
        self.ctl(members.leader(), "put", "k", "newer")
        members.hashes()
        self.ctl(members.leader(), "compact", members.status(members.leader())["header"]["revision"])
        self.alarm_of(members, identity)

    def test_nothing_is_found_where_nothing_is(self):
        members = self.members(3, "--corrupt-check-time=100ms", "--compact-hash-check-time=100ms",
                               "--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true")
        for i in range(4):
            support.put_many(members[i % 3], 1000)
            self.ctl(members[i % 3], "compact", 900 * (i + 1))
            members[i % 3].stop()
            members[i % 3].start()
        leader = members.leader()
        wait_for(lambda: "finished compaction hash check" in leader.log(), "a check of compactions")
        wait_for(lambda: "finished peer corruption check" in leader.log(), "a check of states")
        self.assertEqual(self.ctl(leader, "alarm", "list"), "")


if __name__ == "__main__":
    support.main()
