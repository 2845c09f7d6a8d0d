#!/usr/bin/env tests/python
"""Members agree on the identity of their history, and data of another history is left alone."""

import pathlib
import re
import shutil
import signal
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, call, put, wipe
from tests.cluster.history_support import WAITING, HistoryCase, keys, tool
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for
from tests.lib.etcd_rest import b64


class Histories(HistoryCase):
    def correct_directories_in_turn(self, members: EtcdCluster) -> None:
        real = self.agreed(self.start(members))
        members[0].stop()  # without a leader, it will apply only what it has recorded as committed
        self.found_by_accident(members)
        accident = self.agreed(members)
        first, second, third = members
        self.attach(first)
        first.spawn()
        await_log(first, WAITING)
        self.assertRegex(first.log(), rf"{real}, founded \d+ seconds? ago \(revision 2, 1 keys\).*{accident}.*revision 31, 30 keys")
        wait_for(lambda: put(second, "still") is None, "the majority to write")
        self.assertEqual(keys(first), ["canary"])
        self.assertRegex(tool("--endpoints", members.endpoint, "doctor", code=1), rf"history +differs.*{real}")
        self.attach(second)
        second.spawn()
        self.await_member(first)
        await_log(third, WAITING)
        self.attach(third)
        third.spawn()
        self.await_member(third)
        self.assertEqual(self.agreed(members), real)
        self.assertEqual([keys(member) for member in members], [["canary"]] * 3)
        self.assertEqual(list(members.directory.glob("*/set-aside-*")), [])

    def test_directories_corrected_in_turn(self) -> None:
        self.correct_directories_in_turn(self.plain("--corrupt-check-time=200ms", "--pre-vote=false"))

    def test_directories_corrected_in_turn_with_autopilot(self) -> None:
        self.correct_directories_in_turn(self.prepare())

    def test_the_same_snapshot_restored_twice_member_by_member(self) -> None:
        members = self.cluster()
        seen = [self.agreed(members)]
        self.save(members)
        for _ in range(2):
            self.restore_in_turn(members)
            seen.append(self.agreed(members))
            self.assertRegex(tool("--endpoints", members.endpoint, "doctor"), rf"{seen[-1]}, restored .* from {seen[0]} at revision 2")
        self.assertEqual(len(set(seen)), 3)

    def test_a_restore_from_a_backup_records_its_parent(self) -> None:
        members = self.prepare(count=1)
        member, target = members[0], members.directory / "backup"
        member.argv.append(f"--backup-to={target}")
        parent = self.agreed(self.start(members))
        wait_for(lambda: self.metric(member, "gatehouse_backup_revision") == 2, "the backup")
        wipe(member)
        tool("backup", "restore", target, f"--name={member.name}", f"--data-dir={member.data_dir}",
             f"--initial-cluster={member.name}={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}")
        member.start()
        self.assertNotEqual(self.agreed(members), parent)
        self.assertRegex(self.history(member)["description"], rf"restored .* from {parent} at revision 2$")

    def lose_a_write(self, members: EtcdCluster, reuse_term: bool) -> None:
        holder, *reverted = self.start(members)
        if reuse_term:
            for member in members:
                member.kill()
        for member in reverted:
            member.stop()
            shutil.copytree(member.data_dir, member.data_dir.with_suffix(".volume"))
            if not reuse_term:
                member.start()
        if reuse_term:
            members.start()
        wait_for(lambda: put(holder, "lost") is None, "a write")
        for member in reverted:
            self.attach(member)
        holder.stop()
        for member in reverted:
            member.spawn()
        self.await_member(reverted[0])
        for _ in range(2):  # the compaction then leaves no row to compare
            support.put_many(reverted[0], 125)
        self.ctl(reverted[0], "compact", "250", "--physical")
        for member in reverted * 2:  # the holder must not win an election with a later term
            members.make_leader(member)
        holder.spawn()
        await_log(holder, "has committed writes that the leader lacks")
        self.assertEqual(keys(holder), ["canary", "lost"])

    def test_a_snapshot_does_not_overwrite_writes_that_the_majority_has_lost(self) -> None:
        self.lose_a_write(self.plain(*support.SHORT_LOG), reuse_term=False)

    def test_a_snapshot_of_a_reused_term_does_not_overwrite_them(self) -> None:
        self.lose_a_write(self.plain(*support.SHORT_LOG), reuse_term=True)

    def test_a_log_of_a_reused_term_is_not_appended_to_them(self) -> None:
        self.lose_a_write(self.plain(), reuse_term=True)

    def test_a_saved_mirror_is_dropped_after_a_restore_even_without_a_quorum(self) -> None:
        members = self.start(self.plain())
        self.save(members)
        self.ctl(members[0], "put", "undone", "v")
        saved = members.directory / "mirrors"
        proxy = cluster.Proxy([members[0].endpoint], pathlib.Path(support.MEMBER_BINARY()).with_name("gatehouse-proxy"),
                              members.directory, ["--mirror=*", f"--mirror-dir={saved}"])
        self.keep(proxy.start())
        wait_for(lambda: list(saved.glob("*.mirror")), "the copy")
        proxy.stop()
        self.restore_in_turn(members)
        for member in members[1:]:
            member.kill()
        proxy.spawn()
        await_log(proxy, "mirror on disk: it belongs to another history")
        proxy.await_port(proxy.port)
        answer = call(proxy, "/v3/kv/range", {"key": b64("undone"), "serializable": True})
        self.assertEqual(list(answer), ["header"])

    def test_snapshots_that_differ_only_in_users_are_not_one_restore(self) -> None:
        members = self.start(self.plain())
        self.save(members)
        self.ctl(members[0], "user", "add", "later:pw")
        self.check_restores_differ(members)

    def test_snapshots_of_two_clusters_at_one_revision_are_not_one_restore(self) -> None:
        members, other = self.start(self.plain()), self.cluster(count=1)
        self.assertIsNone(put(members[0], "last", "ours"))
        self.assertIsNone(put(other[0], "last", "theirs"))
        self.save(other)
        shutil.move(other.directory / "saved.db", members.directory)
        self.check_restores_differ(members)

    def check_restores_differ(self, members: EtcdCluster) -> None:
        """Restores one member from the saved snapshot, and the others from a new one."""
        early, *others = members
        saved = members.directory / "saved.db"
        former = saved.rename(saved.with_name("former.db"))
        self.save(members)
        for member in others:
            self.restore(members, member)
        former.replace(saved)
        self.restore(members, early)
        for member in members:
            member.spawn()
        self.await_member(others[0])
        await_log(early, WAITING)
        self.assertFalse(early.healthy())

    def test_a_wiped_sole_founder_yields_to_the_returning_majority(self) -> None:
        members = self.cluster(count=1)
        founder = members[0]
        added = [self.newcomer(members, name, founder) for name in ("second", "third")]
        for member in added:
            member.spawn()
            self.await_member(member)
        self.agreed(members)
        for member in added:
            member.stop()
        wipe(founder)
        founder.start()
        added[0].spawn()
        await_log(added[0], WAITING)
        self.assertIsNone(put(founder, "accident"), "one member of the former cluster is no majority")
        added[1].spawn()
        await_log(founder, WAITING)
        self.assertFalse(founder.healthy())
        self.assertEqual([keys(member) for member in members], [["accident"], ["canary"], ["canary"]])

    def stop_all_and_force(self, members: EtcdCluster) -> tuple[cluster.Member, list[cluster.Member]]:
        self.agreed(members)
        forced, *lost = members
        for member in members:
            member.stop()
        forced.argv.append("--force-new-cluster")
        forced.start()
        return forced, lost

    def test_a_majority_that_was_given_up_elects_nobody_beside_the_forced_member(self) -> None:
        forced, lost = self.stop_all_and_force(self.cluster())
        for member in lost:
            member.spawn()
        for member in lost:
            await_log(member, f"does not vote, because {forced.peer_url} has continued without it")
            self.assertFalse(member.healthy())
        forced.stop()
        lost[0].kill()
        lost[0].spawn()
        await_log(lost[0], "does not vote, because another member has continued without it")
        self.assertFalse(lost[0].healthy())
        for member in lost:
            (record,) = member.data_dir.glob("member/abandoned-*")
            self.assertIn(f"delete {record}", member.log())
        next(lost[0].data_dir.glob("member/abandoned-*")).unlink()
        self.await_member(lost[0])
        forced.start()
        self.check_joint_restart(lost)

    def check_joint_restart(self, majority: list[cluster.Member]) -> None:
        for member in majority:
            member.kill()
        for member in majority:
            member.spawn()
        wait_for(lambda: put(majority[0], "restarted") is None, "the majority to write")
        self.assertEqual([path for each in majority for path in each.data_dir.glob("member/abandoned-*")], [])

    def test_a_majority_that_returned_while_the_forced_member_was_down_yields_to_it(self) -> None:
        forced, lost = self.stop_all_and_force(self.start(self.plain()))
        forced.stop()
        for member in lost:
            member.spawn()
        wait_for(lambda: put(lost[0], "unaware") is None, "the former majority to write")
        forced.start()
        for member in lost:
            await_log(member, "does not vote")
        wait_for(lambda: not any(member.healthy() for member in lost), "the former majority to stop")
        self.assertIsNone(put(forced, "forced"))
        self.assertEqual(keys(lost[0]), ["canary", "unaware"])

    def test_forcing_an_empty_member_names_the_mistake(self) -> None:
        empty = self.start(self.plain())[0]
        wipe(empty)
        empty.argv += ["--force-new-cluster", "--initial-cluster-state=existing"]
        empty.spawn()
        await_log(empty, f"--force-new-cluster: {empty.data_dir} has no data")

    def test_a_majority_that_outlived_a_force_remembers_it(self) -> None:
        members = self.cluster()
        self.agreed(members)
        forced, *majority = members
        forced.stop()
        forced.argv.append("--force-new-cluster")
        forced.start()
        wait_for(lambda: any(majority[0].data_dir.glob("member/fork-*")), "the majority to see the forced member")
        forced.stop()
        forced.start()
        self.check_joint_restart(majority)

        survivor, replaced = majority
        wipe(replaced)
        replaced.argv.append(f"--join={forced.peer_url},{survivor.peer_url}")
        replaced.spawn()
        await_log(replaced, "have different histories")
        self.assertEqual(list(self.listed(forced)), [forced.name])

    def test_a_forced_member_does_not_stop_the_others_and_the_printed_command_works(self) -> None:
        members = self.cluster()
        former, forced = self.agreed(members), members[0]
        forced.kill()
        forced.argv.append("--force-new-cluster")
        forced.start()
        self.assertRegex(self.history(forced)["description"], rf"forced .* from {former} at revision 2")
        self.assertEqual(keys(forced), ["canary"])
        await_log(members[1], "another history")
        wait_for(lambda: put(members[1], "still") is None, "the majority to write")
        self.assertIn("split into 2 clusters", tool("--endpoints", members[1].endpoint, "doctor", code=1))
        wipe(members[2])
        await_log(members[1], WAITING)
        members[2].spawn()
        await_log(members[2], f"{former} (revision")
        members[2].kill()
        members[1].stop()
        command, flag = re.findall(r"run `(.*?)` and start it with `(--join=.*?)`", members[1].log())[0]
        subprocess.run(["sh", "-c", command], check=True)
        members[1].argv.append(flag)
        members[1].spawn()
        self.await_member(members[1])
        self.assertNotEqual(self.agreed(members), former)

    def test_a_stranger_at_a_members_address_waits_and_answers_probes(self) -> None:
        members = self.cluster()
        stranger, before = members[0], self.listed(members[1])
        wipe(stranger)
        alone = [*stranger.argv, "--name=a", "--initial-cluster-token=other", f"--initial-cluster=a={stranger.peer_url}"]
        stranger.argv = [*alone, f"--join={members[1].peer_url}"]
        stranger.spawn()
        await_log(stranger, "another token")
        stranger.process.send_signal(signal.SIGUSR1)
        await_log(stranger, "changed the log level")
        for port in stranger.health_port, stranger.client_port:
            stranger.await_port(port)
            self.assertEqual(cluster.http_get(port, "/livez"), (200, b"ok\n"))
            for path in "/readyz", "/health":
                status, body = cluster.http_get(port, path)
                self.assertEqual(status, 503)
                self.assertIn(b"another token", body)
        self.assertEqual(self.metric(stranger, "etcd_server_has_leader"), 0)
        get = [support.MEMBER_BINARY().with_name("gatehousectl"), f"--endpoints={stranger.endpoint}", "--command-timeout=500ms", "get", "k"]
        wait_for(lambda: b"another token" in subprocess.run(get, capture_output=True, check=False).stderr, "the tool to give the reason")
        for _ in range(5):
            self.ctl(members.endpoint, "put", "clients", "choose another member")
        stranger.stop()
        stranger.argv = alone
        stranger.start()
        self.assertEqual(keys(stranger), [])
        self.assertEqual(self.listed(members[1]), before)

    def test_a_member_returns_to_its_volume_after_its_id_was_replaced(self) -> None:
        members = self.cluster()
        late, other = members.followers()
        former = self.await_member(late)
        self.detach(late)
        late.spawn()
        await_log(late, "replacing this member")
        wait_for(lambda: "removed member" in other.log(), "the removal")
        self.attach(late)
        late.spawn()
        self.await_member(late, former)
        self.agreed(members)


if __name__ == "__main__":
    support.main()
