#!/usr/bin/env tests/python
"""Members whose database changes under them.

test_sample makes one seeded change. GATEHOUSE_DAMAGE_SAMPLE=N makes N, also to etcd 3.7, and prints the outcomes."""

import collections
import os
import random
import subprocess

import grpc

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, call, put
from tests.lib import cluster, etcd_grpc
from tests.lib.cluster import EtcdCluster, wait_for
from tests.lib.etcd_rest import b64
from tests.lib.go_cases import needs_go

PAGE = 4096
DATA = {f"k{n:03}": f"value-{n:03}-" * 20 for n in range(120)}
SAMPLE = int(os.environ.get("GATEHOUSE_DAMAGE_SAMPLE", "1"))


def tool(*words: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run([support.MEMBER_BINARY().with_name("gatehousectl"), *map(str, words)], text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60)


def database(member: cluster.Member) -> bytes:
    with open(member.data_dir / "member/snap/db", "rb") as file:
        return file.read(1 << 20)


def overwrite(member: cluster.Member, offset: int, data: bytes) -> None:
    with open(member.data_dir / "member/snap/db", "r+b") as file:
        os.pwrite(file.fileno(), data, offset)


def damage(member: cluster.Member, key: str) -> None:
    while (offset := database(member).find(DATA[key].encode())) >= 0:
        overwrite(member, offset, b"X")


def get(member: cluster.Member, key: str) -> str | int:
    """The value in base64, or the status code."""
    answer = call(member, "/v3/kv/range", {"key": b64(key), "serializable": True})
    return answer.get("code") or answer.get("kvs", [{"value": ""}])[0]["value"]


def delete_if_intact(member: cluster.Member, key: str) -> dict[str, object]:
    return call(member, "/v3/kv/txn", {"compare": [{"key": b64(key), "target": "VALUE", "value": b64(DATA[key])}],
                                       "success": [{"request_delete_range": {"key": b64(key)}}]})


def write(member: cluster.Member, key: str, value: str = "v") -> None:
    wait_for(lambda: put(member, key, value) is None, f"a write at {member.name}")


def fill(members: EtcdCluster) -> EtcdCluster:
    for key, value in DATA.items():
        write(members[0], key, value)
    # Reads use the file once a write follows a finished commit.
    for mark in ("first mark", "second mark", "third mark"):
        write(members[0], "mark", mark)
        wait_for(lambda mark=mark: all(mark.encode() in database(each) for each in members), "a commit")
    return members


class Integrity(AutopilotCase):
    def watch(self, member: cluster.Member, key: str, **options: int) -> etcd_grpc.Watch:
        client = etcd_grpc.Client(member.endpoint)
        self.addCleanup(client.close)
        watch = client.watch()
        watch.create(key, **options)
        return watch

    def await_report(self, member: cluster.Member) -> None:
        for path in ("/readyz", "/health"):
            wait_for(lambda path=path: b"database damaged" in cluster.http_get(member.health_port, path)[1], path)
        self.assertEqual(self.metric(member, "gatehouse_database_damaged"), 1)

    def salvage(self, member: cluster.Member) -> str:
        """Restarts the member on what is left of its data, and returns the report."""
        saved = member.directory / "saved.db"
        report = tool("snapshot", "salvage", member.data_dir, saved).stdout
        member.data_dir.rename(member.directory / "damaged")
        restored = tool("snapshot", "restore", saved, f"--data-dir={member.data_dir}", "--bump-revision=1000", "--mark-compacted")
        self.assertEqual(restored.returncode, 0, report + restored.stdout)
        member.start()
        return report

    def test_a_single_member_fails_the_affected_requests_and_the_rest_is_saved(self) -> None:
        members = self.members(1, *support.SHORT_LOG)
        member = members[0]
        write(member, "k050", "an older value")
        fill(members)
        damage(member, "k050")
        self.assertEqual(delete_if_intact(member, "k050").get("code"), 15)
        self.await_report(member)
        await_log(member, '"keys":["k050"]')
        self.assertEqual({key: get(member, key) for key in DATA}, {key: b64(value) for key, value in DATA.items()} | {"k050": 15})
        self.assertTrue(self.watch(member, "k050", start=3).receive().canceled)
        for words in (["defrag"], ["snapshot", "save", member.directory / "no.db"], ["endpoint", "hashkv"], ["doctor"]):
            self.assertIn("database damaged", tool(f"--endpoints={member.endpoint}", *words).stdout)
        self.assertIsNone(put(member, "after"))
        member.kill()
        self.assertRaisesRegex(cluster.StartError, "does not match its checksum.*salvage", member.start)
        self.assertIn("checksum", tool("snapshot", "status", member.data_dir / "member/snap/db").stdout)
        with open(next((member.data_dir / "member/wal").glob("*.wal")), "r+b") as log:  # or else it would supply the lost keys
            os.pwrite(log.fileno(), bytes(512), PAGE)
        report = self.salvage(member)
        lost = {key for key in DATA if f'"{key}"' in report}
        self.assertTrue("k050" in lost and len(lost) < 20, report)
        self.assertEqual([get(member, key) for key in DATA], ["" if key in lost else b64(DATA[key]) for key in DATA])
        self.assertEqual(get(member, "after"), b64("v"))

    def test_a_previous_value_is_withheld_and_a_complete_log_loses_nothing(self) -> None:
        member = fill(self.members(1))[0]
        watch = self.watch(member, "k050", prev_kv=True)
        damage(member, "k050")
        damage(member, "k010")
        answer = call(member, "/v3/kv/put", {"key": b64("k050"), "value": b64(DATA["k050"]), "prev_kv": True})
        self.assertEqual(answer["code"], 15)
        self.assertIn("the request was applied at revision", answer["message"])
        self.assertTrue(watch.receive().canceled)
        member.kill()
        self.assertNotIn("lost", self.salvage(member))
        self.assertEqual([get(member, key) for key in DATA], [b64(value) for value in DATA.values()])

    def test_a_compaction_that_meets_damage_fails(self) -> None:
        member = fill(self.members(1))[0]
        damage(member, "k050")
        for revision in (100, 101):
            self.assertEqual(call(member, "/v3/kv/compaction", {"revision": revision, "physical": True}).get("code"), 15)

    def test_a_truncated_file_is_named(self) -> None:
        member = fill(self.members(1))[0]
        os.truncate(member.data_dir / "member/snap/db", 2 * PAGE)
        tool(f"--endpoints={member.endpoint}", "--command-timeout=1s", "get", "k050")
        wait_for(lambda: not member.alive(), "the member to exit")
        self.assertIn("member/snap/db is damaged: it was truncated", member.log())
        member.kill()

    def test_a_streamed_list_fails_instead_of_ending_early(self) -> None:
        members = self.members(1)
        client = etcd_grpc.Client(members[0].endpoint)
        self.addCleanup(client.close)
        fill(members)
        for batch in range(24):
            puts = [{"request_put": {"key": b64(f"a{batch}/{n}"), "value": b64("v" * 1000)}} for n in range(100)]
            self.assertTrue(call(members[0], "/v3/kv/txn", {"success": puts})["succeeded"])
        damage(members[0], "k050")
        self.assertRaises(grpc.RpcError, client.range, "a", "l")
        self.assertRaisesRegex(grpc.RpcError, "database damaged", client.range, "a", "l")
        self.assertEqual(len(client.range("a", "k050").kvs), 2450)

    def test_a_leader_steps_aside_and_votes_until_it_can_be_replaced(self) -> None:
        members = fill(self.cluster())
        leader, (intact, absent) = members.leader(), members.followers()
        former = self.await_member(leader)
        watch = self.watch(leader, "idle")
        absent.kill()
        damage(leader, "k050")
        self.assertTrue(delete_if_intact(intact, "k050").get("succeeded"))
        self.await_report(leader)
        wait_for(lambda: members.leader() is intact, "the intact member to lead")
        self.assertEqual(get(leader, "k001"), 14)
        self.assertIsNone(watch.receive())
        self.assertEqual(watch.stream.error.code(), grpc.StatusCode.UNAVAILABLE)
        write(intact, "needs both votes")
        self.assertEqual(self.ctl(intact, "alarm", "list").strip(), "")
        absent.start()
        self.await_member(leader, former)
        members.assert_same()

    def test_the_scrub_finds_two_damaged_members_which_rejoin_in_turn(self) -> None:
        members = fill(self.cluster())
        before = [self.await_member(member) for member in members]
        damage(members[0], "k010")
        damage(members[1], "k050")
        self.await_member(members[0], before[0])
        self.await_member(members[1], before[1])
        self.assertEqual(self.await_member(members[2]), before[2])
        members.assert_same()

    def test_two_members_that_stopped_applying_rejoin_in_turn(self) -> None:
        members = fill(self.cluster())
        before = {member: self.await_member(member) for member in members.followers()}
        for member in before:
            damage(member, "k050")
        self.assertTrue(delete_if_intact(members.leader(), "k050").get("succeeded"))
        for member, former in before.items():
            self.await_member(member, former)
        members.assert_same()

    def test_when_all_are_damaged_every_key_is_still_served(self) -> None:
        members = fill(self.members(3))
        keys = ("k010", "k050", "k090")
        for member, key in zip(members, keys):
            damage(member, key)
            self.assertEqual(get(member, key), 14)
            self.await_report(member)
        for member, lost in zip(members, keys):
            expected = [14 if key == lost else b64(DATA[key]) for key in keys]
            wait_for(lambda member=member, expected=expected: [get(member, key) for key in keys] == expected, "intact keys")
        write(members[0], "after")

    def test_damaged_members_serve_if_the_intact_one_cannot_catch_up(self) -> None:
        members = fill(self.members(3, "--snapshot-count=20", "--snapshot-catchup-entries=5"))
        members[2].stop()
        for n in range(100):
            write(members[0], f"missed{n}")
        for member in members[:2]:
            damage(member, "k050")
            self.assertEqual(get(member, "k050"), 14)
            self.await_report(member)
        members[1].kill()
        wait_for(lambda: get(members[0], "k010") == 14, "a member without peers to refuse clients")
        members[2].spawn()
        wait_for(lambda: get(members[0], "k010") == b64(DATA["k010"]), "an intact key")

    @needs_go
    def test_a_file_that_etcd_wrote_in_between_is_adopted(self) -> None:
        member = fill(self.members(1))[0]
        self.assertEqual(self.metric(member, "gatehouse_database_adopted"), 0)
        for program in (cluster.oracle_go_bin() / "etcd", member.argv[0], member.argv[0]):
            member.stop()
            member.argv[0] = str(program)
            member.start()
            write(member, "program", str(program))
        self.assertEqual(self.metric(member, "gatehouse_database_adopted"), 1)
        self.assertEqual(get(member, "k050"), b64(DATA["k050"]))

    def outcome(self, program: object, seed: int) -> str:
        choices = random.Random(seed)
        members = fill(self.members_of([program] * 3, ["--unsafe-no-fsync"]))
        victim = members.leader() if seed % 2 else members.followers()[0]
        if stopped := seed % 4 >= 2:
            victim.kill()
        file = database(victim)
        page, other = choices.sample([at for at in range(0, len(file), PAGE) if any(file[at:at + PAGE])], 2)
        at = page + choices.randrange(PAGE)
        changes = [(at, bytes([file[at] ^ 1 << choices.randrange(8)])), (page, bytes(PAGE)), (page, file[other:other + PAGE])]
        overwrite(victim, *changes[seed % 3])
        try:
            if stopped:
                victim.start()
            answers = [answer for key in DATA if (answer := get(victim, key)) != b64(DATA[key])]
            if any(isinstance(answer, str) for answer in answers):
                return "wrong answer"
            return "crashed" if not victim.alive() else "refused reads" if answers else "right answers"
        except cluster.StartError:
            return "did not start"
        finally:
            for member in members:
                member.kill()

    def test_sample(self) -> None:
        ours = [self.outcome(support.MEMBER_BINARY(), seed) for seed in range(SAMPLE)]
        if SAMPLE > 1:
            etcd = [self.outcome(cluster.oracle_go_bin() / "etcd", seed) for seed in range(SAMPLE)]
            print(f"\nGatehouse: {dict(collections.Counter(ours))}\netcd: {dict(collections.Counter(etcd))}")
        self.assertEqual([seed for seed, outcome in enumerate(ours) if outcome in ("wrong answer", "crashed")], [])


if __name__ == "__main__":
    support.main()
