#!/usr/bin/env tests/python
"""The first member of a grown cluster, whose flags name only itself, starts without its data."""

import contextlib
import socket
import time
import urllib.parse

from tests.cluster import support
from tests.cluster.autopilot_support import CANARY, await_log, put, wipe
from tests.cluster.history_support import keys
from tests.cluster.remedy_support import RemedyCase, await_problem, change_members, force, move
from tests.lib import cluster
from tests.lib.cluster import EtcdCluster, wait_for

REFUSING = "refusing to found a second cluster"


class Founder(RemedyCase):
    def grown(self, count: int = 3, program: object = None) -> EtcdCluster:
        members = self.members_of([program or support.MEMBER_BINARY()], ["--strict-reconfig-check=false"])
        self.ctl(members[0], "put", "canary", CANARY)
        for i in range(1, count):
            members.add(f"m{i}", binary=program).start()
        if not program:
            self.agreed(members)
        return members

    def start_empty(self, founder: cluster.Member) -> None:
        """The long election timeout makes it listen for 12 seconds, so that even starved peers call in time."""
        self.detach(founder)
        founder.argv.append("--election-timeout=48000")
        founder.spawn()
        founder.argv.pop()

        def refuses() -> bool:
            error = put(founder, "lost")
            self.assertIsNotNone(error)
            return "does not found a cluster" in error
        wait_for(refuses, "the founder to refuse")
        self.assertFalse(founder.data_dir.exists())

    def check_replacement(self, members: EtcdCluster) -> None:
        self.start_empty(members[0])
        self.follow(await_problem(members.endpoint, "does not found a cluster because .* lists it"), members[0], members[1])
        self.await_health(members)

    def restored(self) -> EtcdCluster:
        members = self.grown()
        self.save(members)
        for member in members:
            self.restore(members, member, "--initial-cluster-token=restored")
        members.start()
        self.agreed(members)
        return members

    def test_waits_until_its_volume_returns(self) -> None:
        founder = self.grown()[0]
        self.start_empty(founder)
        status, body = wait_for(lambda: cluster.http_get(founder.health_port, "/readyz"), "the probes")
        self.assertEqual(status, 503)
        self.assertIn("If a volume is missing", body.decode())
        self.assertIn("If a volume is missing", put(founder, "refused"))
        self.attach(founder)
        founder.spawn()
        self.await_member(founder)

    def test_hears_a_caller_whose_handshake_is_slow(self) -> None:
        founder = self.grown(1)[0]
        self.detach(founder)
        founder.argv.append("--election-timeout=12000")  # it listens for three seconds
        founder.spawn()

        def connect() -> socket.socket | None:
            with contextlib.suppress(ConnectionRefusedError):
                return socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(founder.peer_url).port or 0))
            return None
        with wait_for(connect, "the peer port") as caller:
            time.sleep(4)
            self.assertFalse(founder.data_dir.exists())
            caller.sendall(("GET /history HTTP/1.1\r\nHost: m0\r\nX-Etcd-Cluster-ID: 9\r\nX-Server-From: 2\r\n"
                            f"X-PeerURLs: http://127.0.0.1:{cluster.free_port()}\r\n\r\n").encode())
            await_log(founder, REFUSING)

    def test_after_a_restore(self) -> None:
        self.check_replacement(self.restored())

    def test_after_a_restore_that_left_its_token_behind(self) -> None:
        members = self.restored()
        members[0].argv.append("--initial-cluster-token=leftover")
        self.start_empty(members[0])

    def test_keeps_waiting_when_a_restored_cluster_removes_it(self) -> None:
        members = self.restored()
        founder, identity = members[0], members.id_of(members[0])
        founder.argv.append("--initial-cluster-token=leftover")
        self.start_empty(founder)
        change_members(members[1], "member", "remove", identity)
        printed = change_members(members[1], "member", "add", founder.name, f"--peer-urls={founder.peer_url}")
        wait_for(lambda: "the settings that `member add` printed" in put(founder, "refused"), "the founder to see its new entry")
        self.assertFalse(founder.data_dir.exists())
        founder.stop()
        self.join(founder, printed)

    def test_after_a_change_of_address(self) -> None:
        members = self.grown()
        move(members[0])
        change_members(members[1], "member", "update", members.id_of(members[0]), f"--peer-urls={members[0].peer_url}")
        self.check_replacement(members)

    def test_one_of_two(self) -> None:
        self.check_replacement(self.grown(2))

    def test_founds_once_its_etcd_peer_is_stopped(self) -> None:
        founder, peer = self.grown(2, cluster.server_binary(cluster.ETCD_34))
        founder.argv[0] = str(support.MEMBER_BINARY())
        self.start_empty(founder)
        self.assertIn("stop that cluster's members and restart this member", put(founder, "refused"))
        peer.kill()
        founder.stop()
        founder.start()
        self.assertEqual(keys(founder), [])

    def test_keeps_waiting_while_it_is_removed_and_added(self) -> None:
        members = self.grown()
        founder, identity = members[0], members.id_of(members[0])
        self.start_empty(founder)
        change_members(members[1], "member", "remove", identity)
        wait_for(lambda: "founded with the same flags" in put(founder, "refused"), "the founder to see its removal")
        printed = change_members(members[1], "member", "add", founder.name, f"--peer-urls={founder.peer_url}")
        wait_for(lambda: "the settings that `member add` printed" in put(founder, "refused"), "the founder to see its new entry")
        founder.stop()
        self.join(founder, printed)

    def test_another_cluster_may_reuse_the_address(self) -> None:
        founder = self.grown(2)[0]
        wipe(founder)
        founder.argv += ["--name=other", f"--initial-cluster=other={founder.peer_url}", "--initial-cluster-token=other"]
        founder.start()
        await_log(founder, "cluster ID mismatch")
        self.assertIsNone(put(founder, "new"))

    def test_founds_with_a_new_token_beside_its_former_cluster(self) -> None:
        founder, *former = self.grown()
        wipe(founder)
        founder.argv += ["--initial-cluster-token=new", "--election-timeout=8000"]  # long enough to be called
        founder.start()
        await_log(founder, "cluster ID mismatch")
        for member in former:
            member.kill()
        self.assertIsNone(put(founder, "new"))
        self.assertEqual(keys(founder), ["new"])

    def test_doctor_has_a_remedy_if_it_returns_before_its_restored_cluster(self) -> None:
        members = self.restored()
        for member in members:
            member.kill()
        self.detach(members[0])
        members[0].start()
        for member in members[1:]:
            member.spawn()
        await_problem(members.endpoint, f"foreign_peer: {members[0].peer_url} .* volume is missing")
        self.attach(members[0])
        members[0].start()
        self.await_health(members)

    def reset_while_the_other_is_off(self) -> EtcdCluster:
        members = self.grown(2)
        founder, forgotten = members
        forgotten.stop()
        wipe(founder)
        founder.start()
        self.assertIsNone(put(founder, "canary", CANARY))
        forgotten.spawn()
        await_problem(founder.endpoint, f"foreign_peer: {forgotten.peer_url}")
        self.assertIsNone(put(founder, "new"))
        return members

    def test_a_forgotten_member_joins_the_new_cluster(self) -> None:
        members = self.reset_while_the_other_is_off()
        self.follow(await_problem(members.endpoint, "other_history: .*member add"), members[1], members[0])
        self.assertIn("new", keys(members[1]))
        self.await_health(members)

    def test_a_forgotten_member_keeps_its_data(self) -> None:
        members = self.reset_while_the_other_is_off()
        await_problem(members.endpoint, "stop them and restart this member once with --force-new-cluster")
        members[0].stop()
        force(members[1])
        self.assertEqual(keys(members[1]), ["canary"])


if __name__ == "__main__":
    support.main()
