#!/usr/bin/env tests/python
"""With --autopilot, a member on a copy of its data votes only when that cannot lose a write."""

import http.client
import os
import pathlib
import shutil
import socket
import subprocess

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, await_log, call, put, wipe
from tests.cluster.history_support import keys
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import b64

ABSTAINS = "runs on a copy of its data and does not vote"
ASSUME = "--autopilot-assume-copy"
ASSUMES = f"was started with {ASSUME} and does not vote, because "
KNOWS_HISTORY = "identified the cluster's history"
KEEPS_DATA = "this member stops serving and keeps its data"


def move_to_new_volume(member: cluster.Member) -> None:
    member.stop()
    former = member.data_dir.rename(member.data_dir.with_suffix(".former"))
    shutil.copytree(former, member.data_dir)
    shutil.rmtree(former)


def snapshot_volume(member: cluster.Member) -> pathlib.Path:
    """A copy that keeps the identity of the provenance file. The member is stopped or idle."""
    copy = member.data_dir.with_suffix(".snapshot")
    shutil.copytree(member.data_dir, copy, ignore=shutil.ignore_patterns("provenance", "*.tmp", ".ballast"))
    os.link(member.data_dir / "member/provenance", copy / "member/provenance")
    return copy


def revert(member: cluster.Member, copy: pathlib.Path) -> None:
    wipe(member)
    copy.rename(member.data_dir)
    member.spawn()


class Copies(AutopilotCase):
    def test_an_older_copy_waits_for_the_member_with_the_last_write(self) -> None:
        members = self.cluster()
        victim, lagging, holder = members
        lagging.kill()
        victim.stop()
        copy = shutil.copytree(victim.data_dir, members.directory / "copy")
        victim.start()
        wait_for(lambda: put(holder, "last") is None, "a write")
        holder.kill()
        victim.kill()
        shutil.copytree(copy, victim.data_dir, dirs_exist_ok=True)  # in place, so every file keeps its inode
        victim.spawn()
        lagging.spawn()
        await_log(victim, f"{ABSTAINS}, because the last writes may exist only on {holder.name}.")
        self.assertEqual(self.metric(victim, "gatehouse_autopilot_blocked"), 1)
        holder.spawn()
        for member in members:
            self.await_member(member)
            self.assertEqual(keys(member), ["canary", "last"])

    def test_the_operator_accepts_a_copy(self) -> None:
        moved, _, lost = self.cluster()
        lost.kill()
        move_to_new_volume(moved)
        moved.spawn()
        consent = moved.data_dir / "member/accept-copy"
        await_log(moved, f"touch {consent}")
        consent.touch()
        self.await_member(moved)
        self.assertFalse(consent.exists())

    def test_data_that_arrives_during_the_wait_is_not_set_aside(self) -> None:
        members = self.cluster()
        late, *others = members
        identity = self.await_member(late)
        for member in members:
            member.stop()
        volume = late.data_dir.rename(members.directory / "volume")
        late.spawn()
        await_log(late, "a missing one may have data")
        volume.rename(late.data_dir)
        for member in others:
            member.spawn()
        self.await_member(others[0])
        wait_for(lambda: b"data has appeared" in cluster.http_get(late.health_port, "/readyz")[1], "the reason")
        late.stop()
        late.start()
        self.assertEqual(self.await_member(late), identity)

    def test_all_members_move_at_once(self) -> None:
        for count in 1, 3:
            members = self.cluster(count=count)
            before = [self.await_member(member) for member in members]
            for member in members:
                move_to_new_volume(member)
            members.start()
            self.assertEqual([self.await_member(member) for member in members], before)

            # Neither the finished move nor a change of ownership makes a bare majority wait.
            for member in members:
                await_log(member, "copy of its data, and has caught up")
                member.stop()
            for member in members[:2]:
                os.chown(member.data_dir / "member/provenance", os.getuid(), os.getgid())
                member.spawn()
            self.await_member(members[0])


class SoleVoter(AutopilotCase):
    def setUp(self) -> None:
        super().setUp()
        self.group = self.cluster(count=1)
        self.founder = self.group[0]
        self.identity = self.await_member(self.founder)
        self.founder.stop()

    def grow(self) -> list[cluster.Member]:
        self.founder.start()
        added = [self.newcomer(self.group, name, self.founder) for name in ("second", "third")]
        for member in added:
            member.spawn()
            self.await_member(member)
            await_log(member, KNOWS_HISTORY)
        self.assertIsNone(put(self.founder, "last"))
        return added

    def check_rejoin(self, copy: pathlib.Path) -> None:
        self.grow()
        revert(self.founder, copy)
        self.await_member(self.founder, former=self.identity)
        self.assertEqual(keys(self.founder), ["canary", "last"])

    def grow_clone(self) -> None:
        """Grows a clone at another address, then makes its peer dial the original."""
        def advertise(member: cluster.Member) -> None:
            answer = call(clone, "/v3/cluster/member/update", {"ID": self.identity, "peerURLs": [member.peer_url]})
            self.assertNotIn("code", answer)

        clone = self.newcomer(self.group, "clone", self.founder)
        snapshot_volume(self.founder).rename(clone.data_dir)
        running = self.founder.alive()
        if running:
            self.founder.pause()  # or the clone would not start
        clone.start()
        if running:
            self.founder.resume()
        advertise(clone)
        added = self.newcomer(self.group, "second", clone)
        added.spawn()
        self.await_member(added)
        await_log(added, KNOWS_HISTORY)
        advertise(self.founder)
        self.await_member(added)
        added.stop()  # open streams outlive the update
        added.start()

    def test_a_file_copy_rejoins_the_grown_cluster(self) -> None:
        self.check_rejoin(shutil.copytree(self.founder.data_dir, self.group.directory / "copy"))

    def test_a_volume_snapshot_rejoins_the_grown_cluster(self) -> None:
        self.check_rejoin(snapshot_volume(self.founder))

    def test_a_copy_that_has_led_stops_and_keeps_its_writes(self) -> None:
        copy = snapshot_volume(self.founder)
        added = self.grow()
        for member in added:
            member.kill()
        revert(self.founder, copy)
        wait_for(lambda: put(self.founder, "alone") is None, "a write")
        for member in added:
            member.spawn()
        for _ in range(2):  # a restart changes nothing
            wait_for(lambda: "another copy" in call(self.founder, "/v3/kv/range", {"key": b64("last")}).get("message", ""),
                     "reads to fail")
            self.assertIn("another copy", put(self.founder, "refused"))
            self.assertEqual(keys(self.founder), ["alone", "canary"])
            self.founder.stop()
            self.founder.spawn()
        self.await_member(added[0])
        self.assertEqual(keys(added[0]), ["canary", "last"])
        wipe(self.founder)
        self.founder.spawn()
        self.await_member(self.founder, former=self.identity)

    def test_a_clone_starts_beside_the_original_only_if_forced(self) -> None:
        clone = self.newcomer(self.group, "clone", self.founder)
        shutil.copytree(self.founder.data_dir, clone.data_dir)
        self.founder.start()
        clone.spawn()
        self.assertEqual(clone.process.wait(30), 1)
        self.assertIn(f"is a copy of the member that is running at {self.founder.peer_url}", clone.log())
        clone.argv.append("--force-new-cluster")
        clone.start()
        clone.stop()
        clone.argv.pop()
        clone.start()
        self.assertEqual(keys(clone), ["canary"])

    def test_a_leftover_force_flag_does_not_split_the_cluster(self) -> None:
        self.founder.argv.append("--force-new-cluster")
        added = self.grow()
        self.founder.stop()
        self.founder.spawn()
        self.assertEqual(self.founder.process.wait(30), 1)
        self.assertIn("is still set from the previous start", self.founder.log())
        for member in added:
            member.kill()
        self.founder.spawn()
        self.assertEqual(self.founder.process.wait(30), 1)
        (self.founder.data_dir / "member/.forced").unlink()
        self.founder.start()
        self.assertEqual(list(self.listed(self.founder)), [self.founder.name])

    def listen(self) -> tuple[socket.socket, str]:
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(60)
        return listener, f"http://127.0.0.1:{listener.getsockname()[1]}"

    def first_stream_request(self, listener: socket.socket) -> http.client.HTTPMessage:
        while True:
            with listener.accept()[0] as connection, connection.makefile("rb") as request:
                if request.readline().startswith(b"GET /raft/stream/"):
                    return http.client.parse_headers(request)

    def test_a_moved_member_does_not_send_joiners_to_its_former_url(self) -> None:
        self.founder.start()
        (_, moved), (joiner, url) = self.listen(), self.listen()
        self.assertNotIn("code", call(self.founder, "/v3/cluster/member/update", {"ID": self.identity, "peerURLs": [moved]}))
        self.assertNotIn("code", call(self.founder, "/v3/cluster/member/add", {"peerURLs": [url], "isLearner": True}))
        self.assertEqual(self.first_stream_request(joiner)["X-PeerURLs"], moved)

    def test_a_silent_caller_stops_it_only_by_calling_again(self) -> None:
        self.founder.start()
        learner, url = self.listen()
        self.assertNotIn("code", call(self.founder, "/v3/cluster/member/add", {"peerURLs": [url], "isLearner": True}))
        headers = {name.lower(): value for name, value in self.first_stream_request(learner).items()}

        def call_without_answering(sender: str) -> None:
            listener, url = self.listen()
            connection = http.client.HTTPConnection(self.founder.peer_url.removeprefix("http://"), timeout=60)
            self.addCleanup(connection.close)
            listener.settimeout(2)

            def asked() -> bool:
                connection.request("GET", f"/raft/stream/message/{sender}", headers={
                    **headers, "x-server-from": sender, "x-raft-to": headers["x-server-from"], "x-peerurls": url})
                connection.getresponse().read()
                try:
                    listener.accept()[0].close()
                except TimeoutError:
                    return False
                return True
            wait_for(asked, "the question for the caller's history")

        call_without_answering("a")
        call_without_answering("b")  # by now it has judged the first
        self.assertIsNone(put(self.founder, "last"))
        call_without_answering("a")
        await_log(self.founder, KEEPS_DATA)

    def test_a_clone_does_not_stop_the_running_original(self) -> None:
        self.founder.start()
        self.grow_clone()
        await_log(self.founder, "ignoring a peer that has joined a clone")
        self.assertIsNone(put(self.founder, "last"))

    def test_a_clone_does_not_replace_the_data_of_the_restarted_original(self) -> None:
        self.grow_clone()
        self.founder.spawn()
        await_log(self.founder, KEEPS_DATA)
        self.founder.stop()
        self.founder.argv.append("--force-new-cluster")
        self.founder.start()
        self.founder.stop()
        self.founder.argv.pop()
        self.founder.start()
        self.assertEqual(self.await_member(self.founder), self.identity)
        self.assertEqual(list(self.founder.data_dir.glob("set-aside-*")), [])


class AssumedCopies(AutopilotCase):
    def test_a_snapshot_without_a_witness_waits_for_the_last_write(self) -> None:
        members = self.cluster(ASSUME)
        victim, lagging, holder = members
        victim.stop()
        copy = snapshot_volume(victim)
        victim.start()
        lagging.kill()
        (lagging.data_dir / "member/provenance").unlink()  # what it has seen of the others
        wait_for(lambda: put(holder, "last") is None, "a write")
        holder.kill()
        revert(victim, copy)
        lagging.spawn()
        await_log(victim, f"{ASSUMES}the last writes may exist only on {holder.name}.")
        holder.spawn()
        for member in members:
            self.await_member(member)
            self.assertEqual(keys(member), ["canary", "last"])

    def test_removing_the_flag_ends_the_wait(self) -> None:
        restarted, _, lost = self.cluster(ASSUME)
        lost.kill()
        restarted.kill()
        restarted.spawn()
        await_log(restarted, ASSUMES)
        restarted.stop()
        restarted.argv.remove(ASSUME)
        restarted.spawn()
        self.await_member(restarted)

    def test_a_sole_voter_waits_for_new_consent(self) -> None:
        member = self.cluster(ASSUME, count=1)[0]
        member.stop()
        consent = member.data_dir / "member/accept-copy"
        consent.touch()
        member.spawn()
        await_log(member, f"{ASSUMES}it knows no other voter")
        self.assertEqual(self.metric(member, "etcd_server_has_leader"), 0)
        consent.touch()
        self.await_member(member)

    def test_the_flag_needs_the_autopilot(self) -> None:
        argv = [each for each in self.prepare(count=1)[0].argv if each != "--autopilot"]
        result = subprocess.run(argv, env={**os.environ, "ETCD_AUTOPILOT_ASSUME_COPY": "true"},
                                capture_output=True, text=True, timeout=10, check=False)
        self.assertNotEqual(result.returncode, 0)
        self.assertIn("needs --autopilot or --join", result.stderr)


if __name__ == "__main__":
    support.main()
