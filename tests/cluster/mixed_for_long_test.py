#!/usr/bin/env tests/python
"""Clusters of etcd's members and of ours that stay mixed: whatever is asked of them and whoever leads, all keep the same.

    mixed_for_long_test.py --traffic PROGRAM [--member PROGRAM] [--seconds N] [--seed N]

Odd requests go through all members at once (tests/conformance/odd_values/traffic.cc) while members are killed, frozen, cut off,
replaced, and exchanged for those of the other kind on the same directory; while users, alarms and downgrades come and go.
Every few seconds all that a member has is compared with the others' row by row, all buckets of it. Goes on for --seconds; the
seed, which is printed, leads to the same faults again, at about the same time.
"""

import argparse
import collections
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable

from tests.lib import cluster, member_rows, network, seeds
from tests.lib.etcd_rest import b64

ARRANGEMENTS = (
    (cluster.ETCD_37, cluster.ETCD_37, cluster.OURS),
    (cluster.ETCD_36, cluster.OURS, cluster.OURS),
    (cluster.ETCD_37, cluster.ETCD_36, cluster.ETCD_37, cluster.OURS, cluster.OURS),
)
FLAGS = ["--heartbeat-interval=30", "--election-timeout=600", "--unsafe-no-fsync", "--bcrypt-cost=4",
         # Who was away for a moment needs a snapshot.
         "--snapshot-count=500", "--snapshot-catchup-entries=50"]
ROUND_S = 120.0        # a cluster's life
COMPARE_EVERY_S = 10.0
HEAL_TIMEOUT_S = 60.0
CALL_TIMEOUT_S = 10.0
ROOT = {"name": "root", "password": "secret"}


class Mixed:
    """One cluster: the members of a network, each of its kind."""

    def __init__(self, net: network.Network, kinds: Iterable[str], directory: pathlib.Path, draw: random.Random) -> None:
        self.net, self.draw, self.directory = net, draw, directory
        kinds = list(kinds)
        draw.shuffle(kinds)
        self.members = [network.Member(cluster.server_binary(kind), net, i, directory, FLAGS)
                        for i, kind in zip(net.members, kinds)]
        self.older = str(cluster.server_binary(cluster.ETCD_36)) if cluster.ETCD_36 in kinds else None
        self.entries = 0  # of the log, at the last comparison
        self.next_leader = itertools.cycle(self.members)

    # What it takes

    def ask(self, member: network.Member, path: str, body: dict, timeout_s: float = CALL_TIMEOUT_S) -> dict | None:
        """The answer; None when it was refused, or there was none."""
        return member.get(path, json.dumps(body).encode(), timeout_s)

    def any_member(self) -> network.Member:
        return self.draw.choice(self.members)

    def wait(self, least: float, most: float) -> None:
        time.sleep(self.draw.uniform(least, most))

    def leader(self) -> network.Member:
        return cluster.wait_for(lambda: next((m for m in self.members if m.alive() and m.leads()), None), "a leader",
                                HEAL_TIMEOUT_S)

    def id_of(self, member: network.Member) -> str:
        answer = cluster.wait_for(lambda: self.ask(member, "/v3/maintenance/status", {}), f"the state of {member.name}")
        return answer["header"]["member_id"]

    def peer_urls(self, member: network.Member) -> list[str]:
        return [f"http://{self.net.peer_address(member.number)}:2380"]

    def change_member(self, member: network.Member, verb: str, body: dict, done: Callable[[dict], bool]) -> dict:
        """Asks until its entry ({} for none) is `done` in the lists of all others, and returns it. An answer can be lost, and a
        new etcd ends when the first whom it asks does not know of it yet."""
        others = [each for each in self.members if each is not member]

        def entries() -> list[dict]:
            lists = [self.ask(each, "/v3/cluster/member/list", {"linearizable": True}) for each in others]
            found: list[dict] = [next((each for each in told["members"] if each["peerURLs"] == self.peer_urls(member)), {})
                                 for told in lists if told]
            if not any(map(done, found)):
                self.ask(others[0], f"/v3/cluster/member/{verb}", body)
            return found if all(lists) and all(map(done, found)) else []
        return cluster.wait_for(entries, f"`member {verb}` of {member.name}")[0]

    def heal(self) -> None:
        self.net.heal()
        for member in self.members:
            if member.process.poll() is None:
                member.resume()
            elif member.process.returncode == -9:
                member.spawn()
            else:
                member.check_alive()  # it ended by itself, and its log says why
        for member in self.members:
            cluster.wait_for(member.healthy, f"{member.name} to be healthy", HEAL_TIMEOUT_S)

    # What happens to it

    def lead(self) -> str:
        old, new = self.leader(), next(self.next_leader)
        if old is not new:
            self.ask(old, "/v3/maintenance/transfer-leadership", {"targetID": self.id_of(new)})
        return f"{new.name} leads"

    def kill(self) -> str:
        victims = self.draw.sample(self.members, self.draw.randint(1, len(self.members) // 2 + 1))
        for victim in victims:
            victim.kill()
        self.wait(0, 2)
        return "kill -9 of " + ", ".join(each.name for each in victims)

    def freeze(self) -> str:
        victim = self.any_member()
        victim.pause()
        self.wait(0.2, 3)
        return f"{victim.name} frozen"

    def cut_off(self) -> str:
        i, how = self.any_member().number, self.draw.choice(["cut off", "is not heard", "hears nothing"])
        for j in self.net.others(i):
            if how != "is not heard":
                self.net.drop(j, i)
            if how != "hears nothing":
                self.net.drop(i, j)
        self.wait(0.5, 4)
        return f"m{i} {how}"

    def exchange(self) -> str:
        """A member goes on as one of another kind, on its directory; one of that kind takes its place."""
        one = self.any_member()
        at = one.argv.index("--name") - 1
        other = self.draw.choice([each for each in self.members if each.argv[at] != one.argv[at]])
        changes = [(one, other.argv[at]), (other, one.argv[at])]
        # Without a member of 3.6 the cluster becomes one of 3.7, and 3.6 may not join any more: the new one comes first.
        changes.sort(key=lambda change: change[1] != self.older)
        for member, binary in changes:
            member.stop()
            member.argv[at] = binary
            member.spawn()
            cluster.wait_for(member.healthy, f"{member.name} to serve as {binary}", HEAL_TIMEOUT_S)
        return f"{one.name} and {other.name} exchanged"

    def replace(self) -> str:
        """A member goes for good, and another, with nothing, comes in its place."""
        last_older = [each for each in self.members if self.older in each.argv]
        victim = self.draw.choice([each for each in self.members if [each] != last_older])
        self.change_member(victim, "remove", {"ID": self.id_of(victim)}, lambda entry: not entry)
        victim.kill()
        shutil.rmtree(victim.data_dir)
        learner = self.draw.random() < 0.5
        added = self.change_member(victim, "add", {"peerURLs": self.peer_urls(victim), "isLearner": learner}, bool)
        victim.argv[victim.argv.index("--initial-cluster-state") + 1] = "existing"
        victim.spawn()
        if learner:
            self.change_member(victim, "promote", {"ID": added["ID"]}, lambda entry: not entry.get("isLearner"))
        return f"{victim.name} replaced by a new {'learner' if learner else 'voter'}"

    def defragment(self) -> str:
        member = self.any_member()
        self.ask(member, "/v3/maintenance/defragment", {})
        return f"{member.name} defragmented"

    def alarm(self) -> str:
        alarm = {"memberID": self.id_of(self.any_member()), "alarm": self.draw.choice(["NOSPACE", "CORRUPT"])}
        self.ask(self.any_member(), "/v3/maintenance/alarm", {"action": "ACTIVATE", **alarm})
        self.wait(0, 0.5)
        cluster.wait_for(lambda: self.ask(self.any_member(), "/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm}),
                         "an alarm to go off")
        return f"the alarm {alarm['alarm']}"

    def change_users(self) -> str:
        """Users and roles, some of which are not there."""
        user, role = f"u{self.draw.randrange(4)}", f"r{self.draw.randrange(3)}"
        key, end = (b64(self.draw.choice(["a", "o/a", "o/c", "m", "z"])) for _ in range(2))
        calls: list[tuple[str, dict]] = [
            ("user/add", {"name": user, "password": "p"}), ("user/add", {"name": user, "options": {"no_password": True}}),
            ("user/delete", {"name": user}), ("user/changepw", {"name": user, "password": "q"}),
            ("user/grant", {"user": user, "role": role}), ("user/revoke", {"name": user, "role": role}),
            ("role/add", {"name": role}), ("role/delete", {"role": role}),
            ("role/grant", {"name": role, "perm": {"permType": self.draw.choice(["READ", "WRITE", "READWRITE"]), "key": key,
                                                   "range_end": self.draw.choice(["", end])}}),
            ("role/revoke", {"role": role, "key": key, "range_end": self.draw.choice(["", end])})]
        for _ in range(30):
            path, body = self.draw.choice(calls)
            self.ask(self.any_member(), f"/v3/auth/{path}", body)
        return "users and roles changed"

    def lock(self) -> str:
        """Authentication on for a moment, in which nobody but root gets in."""
        member = self.any_member()
        self.ask(member, "/v3/auth/user/add", ROOT)
        self.ask(member, "/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.ask(member, "/v3/auth/enable", {})
        self.wait(0, 1)

        def unlocked() -> bool:
            token = (self.ask(member, "/v3/auth/authenticate", ROOT) or {}).get("token")
            if token is None:
                return self.ask(member, "/v3/maintenance/status", {}) is not None  # it was never on
            member.headers = {"Authorization": token}
            return self.ask(member, "/v3/auth/disable", {}) is not None
        try:
            cluster.wait_for(unlocked, "authentication to be off")
        finally:
            member.headers = {}
        return "authentication on and off"

    def downgrade(self) -> str:
        """Begins, and is called off."""
        if self.older:
            return self.defragment()
        member = self.any_member()
        self.ask(member, "/v3/maintenance/downgrade", {"action": "ENABLE", "version": "3.6"})
        self.wait(0, 8)
        cluster.wait_for(lambda: self.ask(member, "/v3/maintenance/downgrade", {"action": "CANCEL"}), "a downgrade to be cancelled")
        return "a downgrade, called off"

    STEPS = (lead, lead, lead, kill, kill, freeze, cut_off, cut_off, exchange, replace, defragment, alarm, change_users,
             change_users, lock, downgrade)

    # What it has

    def states(self) -> list[dict] | None:
        """Each member's, once all have applied the same; else None."""
        states = [self.ask(member, "/v3/maintenance/status", {}) for member in self.members]
        known = [each for each in states if each is not None]
        same = len({(each["raftAppliedIndex"], each.get("storageVersion")) for each in known}) == 1
        return known if same and len(known) == len(states) else None

    def compare(self) -> int:
        """How many rows each has, which are the same. Raises member_rows.Different."""
        states = cluster.wait_for(self.states, "the members to have applied the same", HEAL_TIMEOUT_S)
        self.entries = int(states[0]["raftAppliedIndex"])
        return len(member_rows.wait_until_same(self.members, self.directory))


class Traffic:
    """Requests to all members until stop()."""

    def __init__(self, program: pathlib.Path, seed: int, mixed: Mixed) -> None:
        self.process = subprocess.Popen([*cluster.DIE_WITH_PARENT, program, *(["--with-3.6"] if mixed.older else []),
                                         f"--seed={seed}", *(member.endpoint for member in mixed.members)],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def stop(self) -> list[int]:
        """How many were answered, refused, and neither."""
        out, _ = self.process.communicate(timeout=HEAL_TIMEOUT_S)
        if self.process.returncode != 0:
            raise AssertionError(f"the traffic ended with {self.process.returncode}")
        return [int(part.split()[0]) for part in out.split(",")]


def one_round(options: argparse.Namespace, kinds: list[str], seed: int, end: float, total: collections.Counter) -> None:
    draw = random.Random(seed)
    print(f"round of seed {seed}: {', '.join(kinds)}", flush=True)
    began = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="gatehouse-mixed-", dir=options.work) as scratch, network.Network(len(kinds)) as net:
        mixed = Mixed(net, kinds, pathlib.Path(scratch), draw)
        try:
            for member in mixed.members:
                member.spawn()
            mixed.heal()
            while time.monotonic() < end:
                traffic = Traffic(options.traffic, draw.randrange(1 << 32), mixed)
                pause = min(end, time.monotonic() + COMPARE_EVERY_S)
                try:
                    while time.monotonic() < pause:
                        what = draw.choice(Mixed.STEPS)(mixed)
                        print(f"  {time.monotonic() - began:5.1f} s  {what}", flush=True)
                        total["faults"] += 1
                        mixed.heal()
                    counts = traffic.stop()
                finally:
                    with contextlib.suppress(ProcessLookupError):
                        traffic.process.kill()
                rows = mixed.compare()
                total.update(requests=sum(counts), comparisons=1, rows=rows * len(kinds))
                print(f"  {time.monotonic() - began:5.1f} s  the same {rows} rows; {counts[0]} requests answered, {counts[1]} refused, "
                      f"{counts[2]} without an answer", flush=True)
            total["entries"] += mixed.entries
        except BaseException:
            print(f"in the round of seed {seed}", file=sys.stderr)
            for member in mixed.members:
                print(f"==== {member.name} of {member.argv[member.argv.index('--name') - 1]}\n"
                      f"{cluster.tail(member.log(), options.tail)}", file=sys.stderr)
            if options.work:
                shutil.copytree(scratch, options.work / f"failed-{seed}", dirs_exist_ok=True)
            raise
        finally:
            for member in mixed.members:
                member.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--member", default=cluster.OURS, help="what takes the place of ours")
    parser.add_argument("--traffic", required=True, type=pathlib.Path, help="conformance-odd-traffic")
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--seed", type=int, default=seeds.choose())
    parser.add_argument("--tail", type=int, default=25, help="lines of each log to show when something is wrong")
    parser.add_argument("--work", type=pathlib.Path, help="where the directories of a round that failed are kept")
    options = parser.parse_args()
    os.environ["GATEHOUSE_SEED"] = str(options.seed)  # the same after network.enter() has started this program again
    os.environ["GATEHOUSE_MEMBER"] = str(cluster.server_binary(options.member))
    cluster.server_binary(cluster.ETCD_37)
    try:
        cluster.server_binary(cluster.ETCD_36)
        older = {}
    except cluster.NotHere as missing:
        print(f"without etcd 3.6: {missing}")
        older = {cluster.ETCD_36: cluster.ETCD_37}
    network.enter()
    print(f"--seed={options.seed}", flush=True)
    total: collections.Counter = collections.Counter()
    over = time.monotonic() + options.seconds
    for n in itertools.count():
        rounds_left = max(1, len(ARRANGEMENTS) - n)
        end = time.monotonic() + min(ROUND_S, (over - time.monotonic()) / rounds_left)
        one_round(options, [older.get(kind, kind) for kind in ARRANGEMENTS[n % len(ARRANGEMENTS)]], options.seed + n, end, total)
        if n + 1 >= len(ARRANGEMENTS) and time.monotonic() >= over - 1:
            break
    print(f"{total['requests']} requests, {total['entries']} entries of the log, {total['faults']} faults; "
          f"{total['comparisons']} comparisons of {total['rows']} rows: no difference")
    return 0 if total["requests"] > 300 else 1  # where little is asked little is proved


if __name__ == "__main__":
    try:
        sys.exit(main())
    except cluster.NotHere as missing:
        print(f"skipped: {missing}")
        sys.exit(cluster.SKIPPED)
