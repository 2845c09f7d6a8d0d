#!/usr/bin/env tests/python
"""Leases live at the leader; every member renews them and tells of them."""

import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from tests.cluster import support
from tests.cluster.support import Case, etcdctl
from tests.lib.cluster import OURS, EtcdCluster, command, wait_for
from tests.lib.etcd_rest import Rest, b64, post, request


def slow_log(member):
    """Its log's writer gets a processor only where nobody else wants one."""
    for task in pathlib.Path(f"/proc/{member.process.pid}/task").iterdir():
        if (task / "comm").read_text().strip() == "wal-writer":
            os.sched_setscheduler(int(task.name), os.SCHED_IDLE, os.sched_param(0))


@contextlib.contextmanager
def busy_processors():
    spinning = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(os.cpu_count())]
    try:
        yield
    finally:
        for process in spinning:
            process.kill()
            process.wait()


class Leases(Case):
    def test_every_member_renews(self):
        members = self.members(3)
        for member in members:
            lease = self.ctl(member, "lease", "grant", "60").split()[1]
            self.ctl(member, "put", f"of-{lease}", "1", "--lease", lease)
            for other in members:
                self.assertIn("keepalived with TTL(60)", self.ctl(other, "lease", "keep-alive", "--once", lease))
                told = json.loads(self.ctl(other, "lease", "timetolive", lease, "--keys", "-w", "json"))
                self.assertEqual(told["granted-ttl"], 60)
                self.assertIn(told["ttl"], range(55, 61))
                self.assertEqual(len(told["keys"]), 1)
        for member in members:
            self.assertIn("already expired", self.ctl(member, "lease", "timetolive", "abc"))
            code, out, err = etcdctl(member, "lease", "keep-alive", "--once", "abc")
            self.assertIn("not found", out + err)

    def test_a_burst_of_renewals_opens_few_connections_to_the_leader(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cert, key = directory / "peer.crt", directory / "peer.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:4096", "-nodes", "-subj", "/O=peers", "-out", cert, "-keyout", key,
                        "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
        members = EtcdCluster(3, directory, [f"--peer-cert-file={cert}", f"--peer-key-file={key}", f"--peer-trusted-ca-file={cert}",
                                             "--peer-client-cert-auth"], kind=OURS).create()
        self.addCleanup(members.stop)
        for member, peer in itertools.product(members, members):
            member.argv = [word.replace(peer.peer_url, peer.peer_url.replace("http", "https")) for word in member.argv]
        members.start()
        leader, follower = members.leader(), members.followers()[0]
        leases = range(1, 101)
        for lease in leases:
            post(leader, "/v3/lease/grant", {"ID": lease, "TTL": 60})

        def connections():
            return command("ss", "-Htn", "state", "established", f"dport = :{leader.peer_url.rpartition(':')[2]}").stdout.count("\n")
        before = connections()
        renewals = request(follower, "POST", "/v3/lease/keepalive", "".join(json.dumps({"ID": lease}) for lease in leases))
        self.assertEqual(renewals.data.count(b'"TTL":"60"'), len(leases))
        self.assertLessEqual(connections() - before, 8)

    def test_what_was_acknowledged_is_known_to_all_at_once(self):
        """The leader, whom the others ask, applies what its own disk has: with a slow one it is behind the others."""
        members = self.members(3)
        slow_log(members.leader())
        with busy_processors():
            one, other = [Rest(member) for member in members.followers()]
            leader = Rest(members.leader())
            for i in range(10):
                for renewer in (other, leader):
                    lease = one("/v3/lease/grant", {"TTL": "60"})["ID"]
                    renewed = renewer("/v3/lease/keepalive", {"ID": lease})["result"]
                    self.assertEqual(renewed.get("TTL"), "60", f"round {i}: {renewed}")
                    one("/v3/kv/put", {"key": b64("held"), "value": b64("1"), "lease": lease})
                    told = renewer("/v3/lease/timetolive", {"ID": lease, "keys": True})
                    self.assertEqual(told.get("keys"), [b64("held")], f"round {i}: {told}")

    def test_a_new_leader_goes_on(self):
        members = self.members(3)
        lease = self.ctl(members[0], "lease", "grant", "60").split()[1]
        leader = members.leader()
        leader.kill()
        for member in members.running():
            wait_for(lambda: etcdctl(member, "lease", "keep-alive", "--once", lease)[0] == 0, "a renewal")
        leader.start()
        self.assertIn("keepalived", self.ctl(leader, "lease", "keep-alive", "--once", lease))

    def test_expiry_reaches_all(self):
        members = self.members(3)
        lease = self.ctl(members.followers()[0], "lease", "grant", "1").split()[1]
        self.ctl(members[0], "put", "short", "1", "--lease", lease)
        for member in members:
            wait_for(lambda: self.ctl(member, "get", "short") == "", "the key to go")
        members.assert_same()


if __name__ == "__main__":
    support.main()
