#!/usr/bin/env tests/python
"""A stop at any moment costs nothing: whatever a member was doing, and however it ends and comes back.

    stops_test.py --member PROGRAM [--seed N] [--all] [--only WORD,WORD] [--budget SECONDS]

Each combination is a state that takes time, a way to end within it, and a way to start again. What follows must be as if
there had been no stop: all that was acknowledged is there, what was interrupted comes to its end, the members agree, and
writes go on. Without --all some are drawn by a seed, which is printed, until the budget is spent.
"""

import argparse
import http.client
import itertools
import math
import random
import signal
import subprocess
import sys
import threading
import time
import unittest

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, SHORT_LOG, Case, etcdctl, without_first_start
from tests.lib import cluster, seeds
from tests.lib.cluster import wait_for
from tests.lib.etcd_rest import Rest, b64

STOPS = ("term", "kill", "term_twice", "kill_twice")
STARTS = ("same_flags", "no_initial_flags", "other_urls")
ENDS_WITHIN_S = 10


class Writes(threading.Thread):
    """A client that writes new keys through whichever member answers, and knows what was acknowledged."""

    def __init__(self, members):
        super().__init__(daemon=True)
        self.members = members
        self.stopping = threading.Event()
        self.acknowledged = []
        self.start()

    def run(self):
        rest, number = None, 0
        while not self.stopping.wait(0.01):
            number += 1
            try:
                if rest is None:
                    rest = Rest(random.choice(self.members.running()))
                rest("/v3/kv/put", {"key": b64(f"w{number:06}"), "value": b64(str(number))})
                self.acknowledged.append(f"w{number:06}")
            except (OSError, AssertionError, ValueError, IndexError, http.client.HTTPException):
                rest = None

    def finish(self):
        self.stopping.set()
        self.join(support.CALL_TIMEOUT_S)
        return self.acknowledged


class Stops(Case):
    """The method's name says the state, what it does is under way when the victim is stopped."""

    def __init__(self, method="runTest", combination=(), seed=0, deadline=0.0):
        super().__init__(method)
        self.combination = combination  # (state, stop, start)
        self.random = random.Random(f"{seed} {combination}")
        self.deadline = deadline

    def run(self, result=None):
        if time.monotonic() < self.deadline:
            super().run(result)

    def runTest(self):
        state, stop, self.start_way = self.combination
        getattr(self, state)(lambda victim: self.stop_and_start(victim, stop))

    def shortDescription(self):
        return " ".join(self.combination)

    # -- ways to end and to come back

    def end(self, victim, how):
        if how == "kill":
            return victim.kill()
        victim.process.send_signal(signal.SIGTERM)
        self.assertIn(victim.process.wait(ENDS_WITHIN_S), (0, -signal.SIGTERM), cluster.tail(victim.log()))

    def stop_and_start(self, victim, stop):
        how, _, twice = stop.partition("_")
        self.end(victim, how)
        self.change_flags(victim)
        if twice:
            victim.spawn()
            time.sleep(self.random.choice((0, 0.02, 0.05, 0.1, 0.3)))  # the moment is what is drawn
            self.end(victim, how)
        victim.spawn()

    def change_flags(self, victim):
        if self.start_way == "same_flags":
            return
        argv = without_first_start(victim.argv)
        if self.start_way == "other_urls":
            ports = cluster.free_port(), cluster.free_port()
            victim.endpoint = f"127.0.0.1:{ports[0]}"
            for flag in ("--listen-client-urls", "--advertise-client-urls"):
                argv[argv.index(flag) + 1] = f"http://{victim.endpoint}"
            others = [member for member in self.cluster.running() if member is not victim]
            if others:
                victim.peer_url = f"http://127.0.0.1:{ports[1]}"
                argv[argv.index("--listen-peer-urls") + 1] = victim.peer_url
                wait_for(lambda: self.move(others, victim), "the member's URL to be changed")
        victim.argv = argv

    def move(self, others, victim):
        return any(etcdctl(other, "member", "update", victim.id, f"--peer-urls={victim.peer_url}")[0] == 0 for other in others)

    # -- what all have in common

    def begin(self, count, *flags):
        self.cluster = self.members(count, *flags)
        for member in self.cluster:
            member.id = self.cluster.id_of(member)
        self.writes = Writes(self.cluster)
        self.addCleanup(self.writes.stopping.set)
        return self.cluster

    def any_member(self):
        return self.random.choice(self.cluster.members)

    def as_if_nothing_had_been(self):
        for member in self.cluster:
            wait_for(member.healthy, f"{member.name} to be healthy")
        acknowledged = self.writes.finish()
        for member in self.cluster:
            wait_for(lambda member=member: etcdctl(member, "put", "after", member.name)[0] == 0, f"{member.name} to take a write")
        there = set(self.ctl(self.cluster[0], "get", "w", "--prefix", "--keys-only").split())
        self.assertEqual(sorted(set(acknowledged) - there), [], "acknowledged, and lost")
        self.assertGreater(len(acknowledged), 0)
        self.cluster.assert_same()
        self.assertEqual(self.ctl(self.cluster[0], "alarm", "list"), "")

    # -- the states

    def compaction(self, stop):
        members = self.begin(3, "--compaction-batch-limit=20", "--compaction-sleep-interval=20ms")
        support.put_many(members[0], 2000, size=10)
        revision = members.status(members[0])["header"]["revision"]
        victim = self.any_member()
        wait_for(lambda: members.status(victim)["header"]["revision"] > revision, "the victim to be past that revision")
        self.ctl(victim, "compact", revision)
        stop(victim)
        wait_for(victim.healthy, "the victim to be healthy")
        wait_for(lambda: f'"finished scheduled compaction","compact-revision":{revision}' in self.whole_log(victim),
                 "the compaction to end")
        self.ctl(victim, "compact", "--physical", revision + 1)
        self.as_if_nothing_had_been()

    def whole_log(self, victim):
        return victim.log_path.read_text("utf-8", "replace")

    def snapshot_sent(self, stop):
        members = self.begin(3, *SHORT_LOG)
        follower, leader = members.followers()[0], members.leader()
        follower.kill()
        support.put_many(leader, 600, size=20_000)
        follower.spawn()
        wait_for(lambda: "receiving a snapshot" in follower.log(), "a snapshot on its way")
        stop(leader)
        self.as_if_nothing_had_been()

    def snapshot_received(self, stop):
        members = self.begin(3, *SHORT_LOG)
        follower, leader = members.followers()[0], members.leader()
        follower.kill()
        support.put_many(leader, 600, size=20_000)
        follower.spawn()
        stage = self.random.choice(("receiving a snapshot", "received a snapshot", "applying snapshot", "applied snapshot"))
        wait_for(lambda: stage in follower.log(), f"the log line {stage!r}")
        stop(follower)
        self.as_if_nothing_had_been()

    def defragmentation(self, stop):
        members = self.begin(3)
        support.put_many(members[0], 1000, size=20_000)
        victim = self.any_member()
        call = subprocess.Popen([cluster.oracle_bin() / "etcdctl", "--endpoints", victim.endpoint, "defrag"],
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(call.wait)
        self.addCleanup(call.kill)
        time.sleep(self.random.choice((0.01, 0.03, 0.06, 0.1)))
        stop(victim)
        wait_for(victim.healthy, "the victim to be healthy")
        self.ctl(victim, "defrag")
        left = [path.name for path in (victim.data_dir / "member/snap").iterdir()
                if "tmp" in path.name and not path.name.startswith("tmp-history-")]
        self.assertEqual(left, [])
        self.as_if_nothing_had_been()

    def membership_change(self, stop):
        members = self.begin(4)  # without the victim and the new one there are enough to agree
        victim = self.any_member()
        joined = members.add("m4", through=victim)
        members.members.remove(joined)
        before = victim.peer_url
        stop(victim)
        joined.argv = [word.replace(before, victim.peer_url) for word in joined.argv]  # --initial-cluster
        members.members.append(joined)
        wait_for(victim.healthy, "the victim to be healthy")
        for member in members[:4]:
            self.assertIn(joined.id, self.ctl(member, "member", "list"))
        joined.spawn()
        self.as_if_nothing_had_been()

    def learner(self, stop):
        members = self.begin(3, *SHORT_LOG)
        support.put_many(members[0], 300, size=5000)
        learner = members.add("m3", "--learner")
        learner.spawn()
        # Not before its write-ahead log is there: until then only the flags say which cluster it joins.
        moment = self.random.choice(("", "now serving peer", "applying snapshot", "published local member"))
        wait_for(lambda: learner.check_alive() and (learner.data_dir / "member/wal").exists() and moment in learner.log(),
                 moment or "the write-ahead log")
        stop(learner)
        through = members[0]
        wait_for(lambda: etcdctl(through, "member", "promote", learner.id)[0] == 0, "the promotion")
        self.as_if_nothing_had_been()

    def first_start(self, stop):
        """All of a new cluster are stopped before it has a leader."""
        self.cluster = members = self.members_of([MEMBER_BINARY()] * 3, start=False)
        for member in members:
            member.spawn()
            wait_for((member.data_dir / "member/wal").exists, "the log to be there")
            if self.start_way == "other_urls":
                self.start_way = "no_initial_flags"  # nobody is there who could be told of them
            stop(member)
        self.writes = Writes(members)
        wait_for(lambda: self.writes.acknowledged, "the first write")
        self.as_if_nothing_had_been()

    def restore(self, stop):
        """The tool is stopped and run again; then the first start on what it made."""
        members = self.begin(1)
        support.put_many(members[0], 1000, size=5000)
        self.writes.finish()
        saved = members.directory / "saved.db"
        self.ctl(members[0], "snapshot", "save", saved)
        revision = members.status(members[0])["header"]["revision"]
        members[0].kill()
        self.cluster = members = self.members_of([MEMBER_BINARY()], start=False)
        member = members[0]
        command = [MEMBER_BINARY().with_name("gatehousectl"), "snapshot", "restore", saved, f"--data-dir={member.data_dir}",
                   "--name=m0", f"--initial-cluster=m0={member.peer_url}", f"--initial-advertise-peer-urls={member.peer_url}"]
        for moment in (0.005, 0.02, self.random.random() / 10):
            tool = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            time.sleep(moment)
            tool.send_signal(signal.SIGKILL if "kill" in self.combination[1] else signal.SIGTERM)
            # The signal may come between its last rename and its exit.
            if tool.wait(support.CALL_TIMEOUT_S) == 0 or (member.data_dir / "member").exists():
                break
        else:
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
        member.spawn()
        wait_for(lambda: member.check_alive() and "now serving" in member.log(), "the member to begin")
        stop(member)
        wait_for(member.healthy, "the member to be healthy")
        self.assertGreaterEqual(members.status(member)["header"]["revision"], revision)
        self.writes = Writes(members)
        wait_for(lambda: self.writes.acknowledged, "a write")
        self.as_if_nothing_had_been()

    def lease_expiry(self, stop):
        members = self.begin(3)
        rest = Rest(members[0])
        kept = rest("/v3/lease/grant", {"TTL": "600"})["ID"]
        rest("/v3/kv/put", {"key": b64("kept"), "value": b64("1"), "lease": kept})
        for i in range(200):
            lease = rest("/v3/lease/grant", {"TTL": "1"})["ID"]
            rest("/v3/kv/put", {"key": b64(f"leased{i}"), "value": b64("1"), "lease": lease})
        rest.close()
        victim = self.random.choice((members.leader(), self.any_member()))
        wait_for(lambda: self.leased(victim) < 200, "leases to end")
        stop(victim)
        wait_for(victim.healthy, "the victim to be healthy")
        wait_for(lambda: self.leased(victim) == 0, "all leases to end")
        self.assertEqual(self.ctl(victim, "get", "kept", "--print-value-only"), "1")
        self.assertIn(f"{int(kept):x}", self.ctl(victim, "lease", "list"))
        self.as_if_nothing_had_been()

    def leased(self, member):
        code, out, _ = etcdctl(member, "get", "leased", "--prefix", "--keys-only")
        return len(out.split()) if code == 0 else 200

    def corruption_check(self, stop):
        members = self.begin(3, "--corrupt-check-time=50ms", "--compact-hash-check-time=50ms",
                             "--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true")
        support.put_many(members[0], 1000)
        leader = members.leader()
        wait_for(lambda: "finished peer corruption check" in leader.log(), "a check")
        self.ctl(leader, "compact", 500)
        stop(self.random.choice((leader, self.any_member())))
        self.as_if_nothing_had_been()
        leader = members.leader()
        seen = leader.log().count("finished peer corruption check")
        wait_for(lambda: leader.log().count("finished peer corruption check") > seen + 1, "checks to go on")
        self.assertEqual(self.ctl(leader, "alarm", "list"), "")

    def drain(self, stop):
        """Streams are open, and the stop comes while an earlier SIGTERM is obeyed."""
        members = self.begin(3)
        victim = self.any_member()
        streams = [subprocess.Popen([cluster.oracle_bin() / "etcdctl", "--endpoints", members.endpoint, *words],
                                    stdout=subprocess.PIPE, text=True)
                   for words in (["watch", "drained"], ["lock", "drained"])]
        for stream in streams:
            self.addCleanup(stream.wait)
            self.addCleanup(stream.kill)
        wait_for(lambda: sum(self.metric(each, "etcd_debugging_mvcc_watcher_total") for each in members) >= 1, "the watcher")
        victim.process.send_signal(signal.SIGTERM)
        stop(victim)
        wait_for(victim.healthy, "the victim to be healthy")
        self.ctl(victim, "put", "drained", "seen")
        self.assertEqual([streams[0].stdout.readline().strip() for _ in range(3)], ["PUT", "drained", "seen"])
        self.as_if_nothing_had_been()


STATES = ("compaction", "snapshot_sent", "snapshot_received", "defragmentation", "membership_change", "learner", "first_start",
          "restore", "lease_expiry", "corruption_check", "drain")


def combinations(options):
    """Those to run, in order; all states come before one comes again."""
    found = list(itertools.product(STATES, STOPS, STARTS))
    if options.only:
        words = options.only.split(",")
        found = [each for each in found if all(word in each for word in words)]
    chance = random.Random(options.seed)
    chance.shuffle(found)
    if options.all or options.only:
        return found
    rounds = {}
    return sorted(found, key=lambda each: next(rounds.setdefault(each[0], itertools.count())))


def load_tests(_loader, _tests, _pattern):
    """What unittest.main() runs: after the budget is spent a test does nothing, and is not counted."""
    deadline = math.inf if OPTIONS.all or OPTIONS.only else time.monotonic() + OPTIONS.budget
    return unittest.TestSuite(Stops("runTest", each, OPTIONS.seed, deadline) for each in combinations(OPTIONS))


def options():
    """Ours, taken out of sys.argv; the rest is unittest's."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--seed", type=int, default=seeds.choose())
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--only", default="")
    parser.add_argument("--budget", type=float, default=60)
    found, sys.argv[1:] = parser.parse_known_args(sys.argv[1:])
    return found


if __name__ == "__main__":
    OPTIONS = options()
    print(f"seed {OPTIONS.seed}: again with --seed {OPTIONS.seed}", file=sys.stderr)
    support.main()
