#!/usr/bin/env tests/python
"""Members that return on the wrong data directory, and peers that answer late or not as peers."""

import http.server
import shutil
import threading
import time

from tests.cluster import support
from tests.cluster.support import Case
from tests.lib import cluster
from tests.lib.cluster import wait_for
from tests.lib.go_cases import needs_go


def set_flag(member, flag, value):
    member.argv[member.argv.index(flag) + 1] = value


class Replaced(Case):
    def readded_on_its_old_directory(self, binaries):
        members = self.members_of(binaries)
        members.make_leader(members[0])
        old, old_id = members[2], members.id_of(members[2])
        old.kill()
        for command in (("remove", old_id), ("add", old.name, f"--peer-urls={old.peer_url}")):
            wait_for(lambda command=command: support.etcdctl(members[0], "member", *command)[0] == 0, f"member {command[0]}")
        for _ in range(10):
            old.spawn()
            old.process.wait(30)
            self.assertIn("permanently removed", old.log())
        self.ctl(members[1], "put", "k", "v")
        self.assertEqual(members.running(), members[:2])

    def test_only_the_removed_member_stops(self):
        self.readded_on_its_old_directory([support.MEMBER_BINARY()] * 3)

    @needs_go
    def test_only_the_removed_member_stops_among_etcd(self):
        self.readded_on_its_old_directory([support.stock_37()] * 2 + [support.MEMBER_BINARY()])

    @needs_go
    def test_only_the_removed_etcd_stops(self):
        self.readded_on_its_old_directory([support.MEMBER_BINARY()] * 2 + [support.stock_37()])

    def test_refusals_of_an_intermediary_stop_nobody(self):
        members = self.members(3)
        members[2].kill()
        refused = []

        class Refuser(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_error(410)

            def do_POST(self):
                self.rfile.read(int(self.headers.get("content-length", 0)))
                self.send_error(403)

            def log_message(self, *_):
                refused.append(self.command)

        with http.server.ThreadingHTTPServer(("127.0.0.1", int(members[2].peer_url.rpartition(":")[2])), Refuser) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            wait_for(lambda: members[0].check_alive() and min(map(refused.count, ("GET", "POST"))) > 40, "refusals")
            server.shutdown()
        self.ctl(members[0], "put", "k", "v")

    def assert_refuses_to_run(self, member, member_id):
        member.spawn()
        answers = []
        wait_for(lambda: answers.append(cluster.http_get(member.health_port, "/livez")) or not member.alive(), "it to exit", 20)
        self.assertEqual(member.process.returncode, 1)
        self.assertEqual(set(answers), {None})
        self.assertIn(f"gatehousectl member remove {member_id}", member.log())

    def test_a_wiped_member_refuses_to_run_and_its_advice_works(self):
        members = self.members(3)
        wiped = members.leader()  # so that the next leader knows nothing of its log
        other, wiped_id = members.followers()[0], members.id_of(wiped)
        wait_for(lambda: self.ctl(other, "member", "list").count(", started") == 3, "all members to be published")
        self.ctl(other, "put", "k", "v")
        wiped.kill()
        shutil.rmtree(wiped.data_dir)
        set_flag(wiped, "--initial-cluster-state", "existing")
        self.assert_refuses_to_run(wiped, wiped_id)
        for command in (("remove", wiped_id), ("add", wiped.name, f"--peer-urls={wiped.peer_url}")):
            wait_for(lambda command=command: support.etcdctl(other, "member", *command)[0] == 0, f"member {command[0]}")
        for member in members.running():
            self.ctl(member, "get", "k")  # both have applied the change
        wiped.start()
        self.assertEqual(self.ctl(wiped, "get", "k"), "k\nv")

    def test_an_older_copy_refuses_to_run(self):
        members = self.members(3, "--election-timeout=2000")
        stale, other = members.followers()
        stale_id, copy = members.id_of(stale), members.directory / "copy"
        stale.kill()
        shutil.copytree(stale.data_dir, copy)
        stale.start()
        support.put_many(stale, 20)
        stale.kill()
        set_flag(stale, "--data-dir", str(copy))
        self.assert_refuses_to_run(stale, stale_id)
        members.make_leader(other)
        self.assert_refuses_to_run(stale, stale_id)
        # As the last copy that is left, it can still found a cluster.
        for member in members.running():
            member.kill()
        stale.argv.append("--force-new-cluster")
        stale.start()

    def test_a_learner_waits_for_a_paused_member(self):
        members = self.members(1)
        learner = members.add("late", "--learner")
        members[0].pause()
        learner.spawn()
        time.sleep(3)
        members[0].resume()
        wait_for(lambda: learner.check_alive() and "ready to serve client requests" in learner.log(), "the learner")

    def test_peers_on_unix_sockets(self):
        members = self.members_of([support.MEMBER_BINARY()] * 2, start=False)
        for member in members:
            for number, peer in enumerate(members, 1):
                member.argv = [word.replace(peer.peer_url, f"unix://localhost:{number}") for word in member.argv]
        members.start()
        self.ctl(members[0], "put", "k", "v")
        self.assertEqual(self.ctl(members[1], "get", "k"), "k\nv")

    def test_log_texts_about_the_database(self):
        member = self.members(1, *support.SHORT_LOG, "--bootstrap-defrag-threshold-megabytes=100")[0]
        member.stop()
        database = member.data_dir / "member/snap/db"
        old = database.read_bytes()
        member.start()
        with self.subTest("defragmentation"):
            self.assertIn("Skipping defragmentation", member.log())
        wait_for(lambda: support.put_many(member, 110) or member.log().count("saved snapshot") > 1, "snapshots")
        member.stop()
        database.write_bytes(old)
        member.spawn()
        self.assertEqual(member.process.wait(30), 1)
        self.assertIn("failed to find database snapshot file (snap: snapshot file doesn't exist)", member.log())


if __name__ == "__main__":
    support.main()
