#!/usr/bin/env tests/python
"""Follows the procedures of docs/recovery.md, from the symptom that `doctor` shows."""

import json
import pathlib
import re
import shutil
import socket
import subprocess
import time

from tests.cluster import support
from tests.cluster.autopilot_support import await_log, call, put, wipe
from tests.cluster.history_support import HistoryCase, keys, tool
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64


class Recovery(HistoryCase):
    def findings(self, members):
        program = support.MEMBER_BINARY().with_name("gatehousectl")
        done = subprocess.run([program, "--endpoints", members.endpoint, "--command-timeout=1s", "doctor", "-w", "json"],
                              capture_output=True, text=True, timeout=60, check=False)
        return done.stdout

    def await_cause(self, members, member, cause):
        """Checks that the metric and doctor agree. Returns doctor's output."""
        series = f'gatehouse_member_condition{{cause="{cause}"}} 1'.encode()
        wait_for(lambda: series in (cluster.http_get(member.health_port, "/metrics") or (0, b""))[1], f"{member.name} to report {cause}")
        findings = self.findings(members)
        self.assertIn(f": {cause}: ", json.dumps(json.loads(findings)[0]))
        return findings

    def assert_not_ready(self, member, reason):
        status, body = cluster.http_get(member.health_port, "/readyz")
        self.assertEqual(status, 503)
        self.assertIn(reason, body.decode())

    def add(self, member, through):
        """The last step of "Replace a member"."""
        added = wait_for(lambda: support.etcdctl(through, "member", "add", member.name, f"--peer-urls={member.peer_url}", "--learner")[1],
                         "the member to be added")
        member.kill()
        shutil.rmtree(member.data_dir, ignore_errors=True)
        member.argv = [word for word in member.argv if word != "--force-new-cluster"]
        member.argv += ["--initial-cluster-state=existing", "--initial-cluster=" + re.findall(r'ETCD_INITIAL_CLUSTER="(.*)"', added)[0]]
        member.spawn()
        wait_for(lambda: support.etcdctl(through, "member", "promote", added.split()[1])[0] == 0, "the promotion")
        self.await_member(member)

    def replace(self, member, through):
        member.kill()
        identity = int(wait_for(lambda: self.listed(through), "the members")[member.name]["ID"])
        wait_for(lambda: support.etcdctl(through, "member", "remove", f"{identity:x}")[0] == 0, "the removal")
        self.add(member, through)

    def force(self, member):
        member.stop()
        member.argv.append("--force-new-cluster")
        member.start()
        member.argv.remove("--force-new-cluster")

    def restore_all_from(self, members, source):
        tool("--endpoints", source.endpoint, "snapshot", "save", members.directory / "saved.db")
        for member in members:
            member.data_dir.mkdir(exist_ok=True)
            self.restore(members, member, "--bump-revision=1000000000", "--mark-compacted")
        members.start()

    def grown(self):
        """As kubeadm builds a cluster: the founder's flags name only itself."""
        members = self.members_of([support.MEMBER_BINARY()], start=False)
        self.start(members)
        for name in "m1", "m2":
            members.add(name).start()
        self.agreed(members)
        return members

    def proxy(self, members):
        program = pathlib.Path(support.MEMBER_BINARY()).with_name("gatehouse-proxy")
        proxy = self.enterContext(cluster.Proxy([each.endpoint for each in members], program))
        wait_for(lambda: put(proxy, "canary2") is None, "a write through the proxy")
        return proxy

    def test_replace_a_member(self):
        members = self.start(self.plain())
        wipe(members[0])
        self.replace(members[0], members[1])

    def test_replace_one_of_two_members(self):
        members = self.start(self.members_of([support.MEMBER_BINARY()] * 2, start=False))
        lost, other = members
        wipe(lost)
        lost.spawn()
        wait_for(lambda: not lost.alive(), "the empty member to exit")
        self.assertIn("restart the other one once with --force-new-cluster", lost.log())
        self.force(other)
        self.add(lost, other)

    def test_continue_from_a_survivor(self):
        members = self.start(self.plain())
        survivor, *lost = members
        for member in lost:
            wipe(member)
        self.restore_all_from(members, survivor)
        self.assertEqual([keys(member) for member in members], [["canary"]] * 3)
        self.assertGreater(int(call(survivor, "/v3/kv/range", {"key": b64("canary")})["header"]["revision"]), 10**9)

    def test_a_forced_survivor_reports_the_leftover_flag_once_it_has_grown(self):
        members = self.start(self.plain())
        survivor, *lost = members
        for member in lost:
            wipe(member)
        self.force(survivor)
        self.add(lost[0], survivor)
        self.await_cause(members, survivor, "leftover_force")
        survivor.stop()
        survivor.start()
        self.assertNotIn("leftover_force", self.findings(members))

    def refuse_leftover_force(self, member):
        """Returns the file whose deletion the refusal offers."""
        member.argv.append("--force-new-cluster")
        member.spawn()
        self.assertEqual(member.process.wait(30), 1)
        member.argv.remove("--force-new-cluster")
        return pathlib.Path(re.findall(r"is still set from the previous start.* delete (/\S+\.forced)", member.log())[-1])

    def forced_and_grown(self):
        members = self.start(self.plain())
        survivor, *lost = members
        for member in lost:
            wipe(member)
        self.force(survivor)
        for member in lost:
            self.add(member, survivor)
        return members

    def test_a_leftover_force_is_refused_after_an_outage(self):
        survivor, *others = members = self.forced_and_grown()
        survivor.stop()
        wait_for(lambda: put(others[0], "later") is None, "a write")
        for member in others:
            member.kill()
        self.refuse_leftover_force(survivor)
        members.start()
        self.assertEqual(keys(survivor), ["canary", "later"])

    def test_only_a_force_that_happens_accepts_lost_entries(self):
        survivor, *_ = members = self.forced_and_grown()
        for member in members:
            member.kill()
        loss = survivor.data_dir / "member/snap/lost-entries"
        loss.touch()
        marker = self.refuse_leftover_force(survivor)
        self.assertTrue(loss.exists())
        marker.unlink()
        self.force(survivor)
        self.assertFalse(loss.exists())
        self.assertEqual(list(self.listed(survivor)), [survivor.name])

    def test_an_interrupted_force_can_be_repeated(self):
        survivor, *lost = members = self.start(self.plain())
        for member in members:
            member.kill()
        # A force first asks its peers for their terms. These never answer, which holds it there.
        peers = [self.enterContext(socket.create_server(("127.0.0.1", int(member.peer_url.rpartition(":")[2])))) for member in lost]
        survivor.argv.append("--force-new-cluster")
        survivor.spawn()
        peers[0].settimeout(30)
        with peers[0].accept()[0]:
            survivor.kill()
        for peer in peers:
            peer.close()
        survivor.start()
        self.assertEqual(list(self.listed(survivor)), [survivor.name])

    def test_a_proxy_does_not_follow_a_founder_that_returns_first_and_empty(self):
        members = self.grown()
        proxy, founder = self.proxy(members), members[0]
        for member in members:
            member.kill()
        self.detach(founder)
        founder.start()
        wait_for(lambda: "different histories" in (put(proxy, "lost") or ""), "the proxy to name the cause")
        until = time.monotonic() + 12  # longer than the proxy waits for an election
        while time.monotonic() < until:
            self.assertIsNotNone(put(proxy, "lost"))
            time.sleep(0.2)
        self.assertEqual(keys(founder), [])
        for member in members[1:]:
            member.spawn()
        self.assertRegex(self.await_cause(members, founder, "second_founding"), r"m0 \(revision 1, 0 keys, no leader\)")
        wait_for(lambda: put(proxy, "kept") is None, "a write through the proxy")
        self.replace(founder, members[1])

    def test_a_majority_outlives_a_repeated_force_and_its_own_rolling_restart(self):
        members = self.start(self.plain())
        self.agreed(members)
        forced, *majority = members
        self.force(forced)
        self.force(forced)
        for member in majority:
            self.await_cause(members, member, "forced_peer")
        for member in majority:
            member.stop()
            member.start()
        self.replace(forced, majority[0])
        wait_for(lambda: "forced_peer" not in self.findings(members), "the warning to end")

    def test_a_sole_voter_outlives_its_forced_learner(self):
        members = self.start(self.members_of([support.MEMBER_BINARY()], start=False))
        voter, learner = members[0], members.add("m1", "--learner")
        learner.spawn()
        wait_for(lambda: call(learner, "/v3/kv/range", {"key": b64("canary"), "serializable": True}).get("kvs"), "the learner's data")
        self.agreed(members)
        self.force(learner)
        self.await_cause(members, voter, "forced_peer")
        until = time.monotonic() + 2
        while time.monotonic() < until:
            self.assertIsNone(put(voter, "still"))

    def test_members_that_have_yielded_name_their_writes_and_can_be_recalled(self):
        members = self.start(self.plain())
        self.agreed(members)
        forced, *others = members
        forced.stop()
        wait_for(lambda: put(others[0], "later") is None, "a write")
        for member in others:
            member.stop()
        self.force(forced)
        for member in others:
            member.spawn()
        for member in others:
            findings = self.await_cause(members, member, "abandoned")
        self.assertIn("That member lacks revisions 3 to 3", findings)
        self.assertIn("(1) To keep this data", findings)
        forced.stop()
        next(others[0].data_dir.glob("member/abandoned-*")).unlink()
        self.replace(forced, others[0])
        self.assertEqual(keys(forced), ["canary", "later"])

    def test_a_moved_directory_waits_while_another_member_is_down(self):
        members = self.cluster()
        moved, down, _ = members
        down.stop()
        moved.stop()
        original = moved.data_dir.rename(moved.data_dir.with_suffix(".original"))
        shutil.copytree(original, moved.data_dir)
        moved.spawn()
        findings = self.await_cause(members, moved, "unconfirmed_copy")
        self.assertNotIn("--force-new-cluster", findings)
        self.assert_not_ready(moved, "accept-copy")
        subprocess.run(["sh", "-c", re.findall(r"`(touch .*?)`", findings)[0]], check=True)
        self.await_member(moved)

    def test_members_on_each_others_volumes_serve(self):
        members = self.cluster()
        first, second, _ = members
        for member in first, second:
            member.stop()
        spare = first.data_dir.rename(first.data_dir.with_suffix(".spare"))
        second.data_dir.rename(first.data_dir)
        spare.rename(second.data_dir)
        for member in first, second:
            member.spawn()
        for member in members:
            wait_for(lambda member=member: put(member, "swapped") is None, "a write")

    def test_writes_that_only_one_member_has_are_restored_from_it(self):
        members = self.start(self.plain())
        holder, *reverted = members
        for member in reverted:
            member.stop()
            shutil.copytree(member.data_dir, member.data_dir.with_suffix(".volume"))
            member.start()
        wait_for(lambda: put(holder, "lost") is None, "a write")
        for member in reverted:
            self.attach(member)
        holder.stop()
        for member in reverted:
            member.spawn()
        self.await_member(reverted[0])
        support.put_many(reverted[0], 20)
        for member in reverted * 2:  # the holder must not win an election with a later term
            members.make_leader(member)
        holder.spawn()
        self.await_cause(members, holder, "lost_writes")
        self.assertNotIn("disk stalled", put(holder, "refused"))
        self.restore_all_from(members, holder)
        self.assertEqual([keys(member) for member in members], [["canary", "lost"]] * 3)

    def test_renamed_directories_are_moved_back(self):
        members = self.start(self.plain())
        for member in members:
            (member.data_dir / "member").rename(member.data_dir / "renamed")
        for member in members:
            await_log(member, "data files were deleted")
        self.await_cause(members, members[0], "files_deleted")
        for member in members:
            (member.data_dir / "renamed").rename(member.data_dir / "member")
        for member in members:
            wait_for(lambda member=member: put(member, "again") is None, "a write")


if __name__ == "__main__":
    support.main()
