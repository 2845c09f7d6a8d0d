#!/usr/bin/env python3
"""Puts a three-member cluster with --autopilot and --backup-to through five incidents, under checked load.

    examples/self-healing/self_healing.py [--bin DIRECTORY]

A wiped member, a corrupt member and a full quota heal unaided. A deleted prefix takes one command, and the loss of all
members takes one command per member. Exits with 1 if an acknowledged write is missing, except for those of the last
two seconds before all members are destroyed.
"""

import argparse
import base64
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

from tests.lib import cluster
from tests.lib.cluster import Member, wait_for

MAX_LOSS_S = 2.0
SETTINGS = {f"config/{i}": f"setting number {i:03}" for i in range(100)}
FLAGS = ["--autopilot", "--corrupt-check-time=2s", f"--quota-backend-bytes={16 << 20}",
         "--auto-compaction-mode=revision", "--auto-compaction-retention=50"]


def require(condition: object, failure: str) -> None:
    if not condition:
        raise SystemExit(f"FAILED: {failure}")


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def request(member: Member, path: str, body: dict | None = None) -> dict:
    """The JSON response. Only successful RPCs have a "header"."""
    with contextlib.closing(http.client.HTTPConnection(member.endpoint, timeout=5)) as connection:
        try:
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None)
            return json.load(connection.getresponse())
        except (OSError, http.client.HTTPException):
            return {}


def put(member: Member, key: str, value: str) -> dict:
    return request(member, "/v3/kv/put", {"key": encode(key), "value": encode(value)})


def read(member: Member, prefix: str) -> dict[str, str] | None:
    response = request(member, "/v3/kv/range", {"key": encode(prefix), "range_end": encode(prefix + "~")})
    pairs = {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv["value"]).decode() for kv in response.get("kvs", [])}
    return pairs if "header" in response else None


def voter_id(member: Member) -> str | None:
    member.check_alive()
    listed = request(member, "/v3/cluster/member/list", {"linearizable": True}).get("members", [])
    return next((each["ID"] for each in listed if each.get("name") == member.name and not each.get("isLearner")), None)


class Load:
    """Writes new keys to each member in turn, and reads every acknowledged one back from another member."""

    def __init__(self, members: list[Member]) -> None:
        self.members = members
        self.acknowledged: dict[str, float] = {}  # key: time
        self._stop = threading.Event()
        pool = concurrent.futures.ThreadPoolExecutor()
        self._writers = [pool.submit(self._write, number) for number in range(2)]

    def _write(self, writer: int) -> None:
        for i in itertools.count():
            if self._stop.wait(0.03):
                return
            key = f"load/{writer}/{i:06}"
            if "header" in put(self.members[i % 3], key, key):
                self.acknowledged[key] = time.monotonic()
                require(read(self.members[(i + 1) % 3], key) in (None, {key: key}), f"a read missed {key}")

    def stop(self) -> None:
        self._stop.set()
        for writer in self._writers:
            writer.result()

    def await_writes(self, count: int) -> None:
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal, "writes to succeed")

    def verify(self, until: float) -> int:
        """Requires every member to have the writes acknowledged until then. Returns how many later ones are missing."""
        expected = dict(self.acknowledged)
        for member in self.members:
            found = wait_for(lambda m=member: read(m, "load/"), "a read")
            missing = [key for key in expected if found.get(key) != key]
            require(all(expected[key] > until for key in missing), f"{member.name} lost {missing}")
            require(wait_for(lambda m=member: read(m, "config/"), "a read") == SETTINGS, f"{member.name} has wrong settings")
        return len(missing)


class Drill:
    def __init__(self, load: Load, tool: pathlib.Path, backup: pathlib.Path) -> None:
        self.load, self.members, self.tool, self.backup = load, load.members, tool, backup
        self.shown: list[dict] = []

    def ctl(self, *words: str) -> str:
        print("   $ gatehousectl", *words, flush=True)
        done = subprocess.run([self.tool, f"--endpoints={self.members[2].endpoint}", *words], capture_output=True, text=True,
                              check=False)
        require(done.returncode == 0, done.stdout + done.stderr)
        return done.stdout

    @contextlib.contextmanager
    def incident(self, title: str) -> Iterator[None]:
        print(title, flush=True)
        began = time.monotonic()
        yield
        self.load.await_writes(10)
        took = time.monotonic() - began
        self.load.verify(until=float("inf"))
        actions = [action for member in self.members for action in request(member, "/ui/members")["autopilot"]["actions"]]
        for action in sorted(actions, key=lambda each: each["unix_ms"]):
            if action not in self.shown:
                self.shown.append(action)
                print(f"   autopilot: {action['action']} {action['member']}".rstrip() + f": {action['error'] or action['reason']}")
        print(f"   recovered after {took:.1f} s; no acknowledged write is missing")

    @contextlib.contextmanager
    def restarted(self, member: Member) -> Iterator[None]:
        former = wait_for(lambda: voter_id(member), "the member list")
        member.stop()
        yield
        member.spawn()  # with the same command line
        wait_for(lambda: voter_id(member) not in (None, former), f"{member.name} to rejoin")

    def run(self) -> None:
        first, second, third = self.members
        with self.incident(f"1. The data directory of {first.name} is deleted"), self.restarted(first):
            shutil.rmtree(first.data_dir)

        with self.incident(f"2. A value changes on the disk of {second.name}"), self.restarted(second):
            database = second.data_dir / "member/snap/db"
            database.write_bytes(database.read_bytes().replace(b"setting number 042", b"setting number 666"))

        with self.incident("3. A client fills the quota with versions of one key"):
            wait_for(lambda: "space exceeded" in put(third, "bulk", "x" * 100_000).get("message", ""), "the quota to fill")
            wait_for(lambda: "clear-nospace" in str(request(third, "/ui/members")), "the alarm to be cleared")

        with self.incident("4. A prefix is deleted by mistake"):
            revision = wait_for(lambda: put(third, "marker", "before").get("header"), "a write")["revision"]
            self.ctl("del", "config/", "--prefix")
            require(read(third, "config/") == {}, "the prefix was not deleted")
            rollback = ("rollback", "config/", "--prefix", f"--to-revision={revision}")
            preview = self.ctl(*rollback)
            self.ctl(*rollback, *preview.partition("To apply this, add: ")[2].split())

        self.destroy_and_restore()

    def destroy_and_restore(self) -> None:
        print("5. All three members are destroyed", flush=True)
        self.load.await_writes(150)  # takes longer than MAX_LOSS_S, so the rollback must survive too
        destroyed = time.monotonic()
        for member in self.members:
            member.kill()
        self.load.stop()
        peers = ",".join(f"{member.name}={member.peer_url}" for member in self.members)
        for member in self.members:
            shutil.rmtree(member.data_dir)
            self.ctl("backup", "restore", str(self.backup), f"--name={member.name}", f"--data-dir={member.data_dir}",
                     f"--initial-cluster={peers}", f"--initial-advertise-peer-urls={member.peer_url}")
        for member in self.members:
            member.spawn()
        wait_for(lambda: "header" in put(self.members[0], "marker", "after"), "a write")
        lost = self.load.verify(until=destroyed - MAX_LOSS_S)
        print(f"   restored; {lost} of {len(self.load.acknowledged)} acknowledged writes are missing, "
              f"none older than {MAX_LOSS_S:.0f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, default=cluster.ROOT / "build/release/bin", help="directory of the programs")
    programs = parser.parse_args().bin.resolve()
    with tempfile.TemporaryDirectory(prefix="gatehouse-self-healing-") as directory:
        backup = pathlib.Path(directory, "backup")
        backup.mkdir()
        with cluster.EtcdCluster(3, directory, [*FLAGS, f"--backup-to={backup}"], kind=programs / "gatehouse-member") as running:
            for pair in SETTINGS.items():
                wait_for(lambda p=pair: "header" in put(running.members[0], *p), "a write")
            load = Load(running.members)
            try:
                Drill(load, programs / "gatehousectl", backup).run()
            finally:
                load.stop()


if __name__ == "__main__":
    main()
