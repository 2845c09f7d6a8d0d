#!/usr/bin/env tests/python
"""Long-running commands of gatehousectl survive token expiry, member restarts, reset streams and members that hang."""

import pathlib
import subprocess
import tempfile
import unittest

from tests.ctl.resetting_relay import ResettingRelay
from tests.lib import cluster
from tests.lib.cluster import GATEHOUSECTL, wait_for

LOGIN = ["--user=root:pw", "--dial-timeout=10s"]
FAST = ["--heartbeat-interval=50", "--election-timeout=500", "--bcrypt-cost=4"]


def ctl(server, *words):
    return cluster.ctl(server, *LOGIN, *words, program=GATEHOUSECTL, timeout_s=60)


def grant(server, ttl):
    return ctl(server, "lease", "grant", str(ttl)).split()[1]


def watchers(member):
    metrics = cluster.http_get(member.health_port, "/metrics")[1].decode()
    return float(metrics.partition("\netcd_debugging_mvcc_watcher_total ")[2].split()[0])


class LongRunning(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="gatehouse-ctl-")))

    def member(self, *flags, auth=True):
        member = self.enterContext(cluster.EtcdCluster(1, flags=[*FAST, *flags], kind=cluster.OURS)).members[0]
        if auth:
            ctl(member, "user", "add", "root:pw")
            ctl(member, "auth", "enable")
        return member

    def start(self, endpoints, *words, login=LOGIN):
        command = cluster.Daemon(words[0], [GATEHOUSECTL, f"--endpoints={endpoints}", *login, *words], tempfile.mkdtemp(dir=self.work))
        command.spawn()
        self.addCleanup(command.kill)
        return command

    def lock(self, server, ttl):
        """Holds the lock until release(), or until the test's directory is removed."""
        script = 'touch held; echo locked; while [ -e held ]; do sleep 0.2; done'
        return self.start(server.endpoint, "lock", f"--ttl={ttl}", "name", "--", "sh", "-c", script)

    def release(self, holder):
        (holder.directory / "held").unlink()
        self.assertEqual(holder.process.wait(30), 0, holder.log())

    def expect(self, command, text, times=1):
        wait_for(lambda: command.check_alive() and command.log().count(text) >= times, f"{command.name} to print {text}", 30)

    def expect_renewals(self, command, more):
        self.expect(command, "keepalived", command.log().count("keepalived") + more)

    def check_restart(self, member, server):
        """Runs every long-running command against `server` while `member` crashes and restarts."""
        destination = self.member(auth=False)
        ctl(server, "put", "key", "before")
        holder, leader = self.lock(server, 30), self.start(server.endpoint, "elect", "seat", "first")
        self.expect(holder, "locked")
        self.expect(leader, "first")
        waiter, candidate = self.lock(server, 30), self.start(server.endpoint, "elect", "seat", "second")
        observer = self.start(server.endpoint, "elect", "--listen", "seat")
        watch = self.start(server.endpoint, "watch", "key")
        mirror = self.start(server.endpoint, "make-mirror", "--prefix=key", destination.endpoint)
        wait_for(lambda: watchers(member) >= 5, "all commands to watch")
        renewer = self.start(server.endpoint, "lease", "keep-alive", grant(server, 9))
        self.expect_renewals(renewer, 1)
        # The watch has seen no event yet, and reconnects only after the next one.
        watch.pause()
        member.kill()
        member.start()
        ctl(member, "put", "key", "after")
        watch.resume()

        self.expect(watch, "after")
        wait_for(lambda: mirror.check_alive() and "after" in ctl(destination, "get", "key"), "the mirrored write")
        self.expect_renewals(renewer, 1)
        self.assertEqual(watch.log().count("PUT"), 1)
        self.assertNotIn("locked", waiter.log())
        self.release(holder)
        self.expect(waiter, "locked")
        self.assertEqual(leader.stop(), 0, leader.log())
        self.expect(candidate, "second")
        self.expect(observer, "second")

    def test_restart_without_authentication(self):
        member = self.member(auth=False)
        self.check_restart(member, member)

    def test_restart_with_authentication(self):
        member = self.member()
        self.check_restart(member, member)

    def test_restart_behind_the_proxy(self):
        member = self.member()
        self.check_restart(member, self.enterContext(cluster.Proxy([member.endpoint])))

    def test_a_load_balancer_resets_quiet_streams(self):
        member, destination = self.member(auth=False), self.member(auth=False)
        relay = self.enterContext(ResettingRelay(member.endpoint))
        holder, leader = self.lock(relay, 30), self.start(relay.endpoint, "elect", "seat", "first")
        self.expect(holder, "locked")
        self.expect(leader, "first")
        waiter, candidate = self.lock(relay, 30), self.start(relay.endpoint, "elect", "seat", "second")
        observer = self.start(relay.endpoint, "elect", "--listen", "seat")
        mirror = self.start(relay.endpoint, "make-mirror", "--prefix=key", destination.endpoint)
        watch = self.start(relay.endpoint, "watch", "key")
        commands = (waiter, candidate, observer, mirror, watch)
        wait_for(lambda: all(each.check_alive() for each in commands) and
                 sum(count > 1 for count in list(relay.resets.values())) >= len(commands), "all commands to resume")
        values = [f"value{number}" for number in range(4)]
        for value in values:
            for command in commands:
                command.pause()
            wait_for(lambda: watchers(member) == 0, "all streams to be reset")
            ctl(member, "put", "key", value)
            for command in commands:
                command.resume()
            self.expect(watch, value)
        wait_for(lambda: mirror.check_alive() and values[-1] in ctl(destination, "get", "key"), "the mirrored writes")
        self.assertIn(f'"Version" : {len(values)}\n', ctl(destination, "get", "key", "--write-out=fields"))
        self.assertEqual([word for word in watch.log().split() if word in values], values)
        self.assertNotIn("locked", waiter.log())
        self.release(holder)
        self.expect(waiter, "locked")
        self.assertEqual(leader.stop(), 0, leader.log())
        self.expect(candidate, "second")
        self.expect(observer, "second")
        self.assertEqual(observer.log().count("first"), 1)

    def test_token_expiry(self):
        (self.work / "key").write_text("a shared secret of thirty-two bytes")
        member = self.member(f"--auth-token=jwt,sign-method=HS256,priv-key={self.work / 'key'},ttl=2s")
        holder = self.lock(member, 4)
        self.expect(holder, "locked")
        # Longer than the token and the lock's lease together.
        self.expect_renewals(self.start(member.endpoint, "lease", "keep-alive", grant(member, 4)), 7)
        self.assertIn("name/", ctl(member, "get", "--prefix", "name/"))
        self.release(holder)

    def test_mirror_waits_for_its_destination(self):
        source, destination = self.member(auth=False), self.member()
        ctl(source, "put", "key", "before")
        mirror = self.start(source.endpoint, "make-mirror", "--command-timeout=2s", "--dest-user=root:pw", destination.endpoint)
        wait_for(lambda: mirror.check_alive() and watchers(source) == 1, "the first copy")
        destination.kill()
        ctl(source, "put", "key", "after")
        self.assertRaises(subprocess.TimeoutExpired, mirror.process.wait, 3)
        destination.start()
        wait_for(lambda: mirror.check_alive() and "after" in ctl(destination, "get", "key"), "the mirrored write")

    def test_renewals_avoid_an_endpoint_that_hangs(self):
        member = self.member(auth=False)
        proxy = self.enterContext(cluster.Proxy([member.endpoint]))
        renewer = self.start(f"{proxy.endpoint},{member.endpoint}", "lease", "keep-alive", grant(member, 6), login=[])
        self.expect_renewals(renewer, 1)
        proxy.pause()
        self.expect_renewals(renewer, 2)

    def test_a_lock_is_lost_after_a_whole_ttl_without_renewal(self):
        member = self.member(auth=False)
        holder = self.lock(member, 3)
        self.expect(holder, "locked")
        member.pause()
        self.assertEqual(holder.process.wait(20), 1)
        self.assertIn("the lock is lost", holder.log())

    def test_refusals_are_final(self):
        member = self.member()
        ctl(member, "user", "add", "guest:pw")
        denied = self.start(member.endpoint, "watch", "key", login=["--user=guest:pw"])
        self.assertEqual(denied.process.wait(30), 5)
        self.assertIn("permission denied", denied.log())

        watch = self.start(member.endpoint, "watch", "key")
        wait_for(lambda: watchers(member) == 1, "the watch")
        subprocess.run([GATEHOUSECTL, f"--endpoints={member.endpoint}", *LOGIN, "user", "passwd", "root", "--interactive=false"],
                       input=b"changed\n", capture_output=True, check=True)
        member.kill()
        member.start()
        self.assertEqual(watch.process.wait(30), 5)
        self.assertIn("authentication failed", watch.log())


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
