#!/usr/bin/env tests/python
"""Backups go both ways: of members of etcd and of ours, restored by etcdutl and by our tool with every flag, opened by either."""

import itertools
import json
import pathlib
import shutil
import subprocess

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, SHORT_LOG, Case
from tests.lib import bolt, cluster, member_rows
from tests.lib.cluster import EtcdCluster, wait_for

BUMP = 1000


class Backups(Case):
    def run_tool(self, *words: object) -> str:
        done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=support.CALL_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        if "restore" in words:
            self.assertEqual(done.stderr.count("added member"), 3, done.stderr)
        return done.stdout

    def setUp(self) -> None:
        super().setUp()
        self.stock = support.stock_37()
        self.ours = MEMBER_BINARY()
        self.ctls = [self.stock.with_name("etcdctl"), self.ours.with_name("gatehousectl")]
        self.utils = [self.stock.with_name("etcdutl"), self.ours.with_name("gatehousectl")]

    def source(self, binary: pathlib.Path) -> cluster.Member:
        """A member with keys, a lease, a user, an alarm that was on, and a history."""
        member = self.members_of([binary])[0]
        support.put_many(member, 300)
        self.ctl(member, "lease", "grant", "6000")
        self.ctl(member, "user", "add", "someone:word")
        self.ctl(member, "role", "add", "reader")
        self.ctl(member, "del", "k1", "k2")
        self.ctl(member, "compact", "100")
        return member

    def restored(self, saved: pathlib.Path, number: int, flags: list[str]) -> EtcdCluster:
        """A cluster of three out of one file: each member restored by the next tool, and run by the next program."""
        members = self.members_of([self.ours, self.stock, self.ours], SHORT_LOG, start=False)
        peers = ",".join(f"{member.name}={member.peer_url}" for member in members)
        for i, (member, tool) in enumerate(zip(members, itertools.islice(itertools.cycle(self.utils), number, None))):
            wal = member.directory / f"{member.name}.wal"
            self.run_tool(tool, "snapshot", "restore", saved, f"--data-dir={member.data_dir}", f"--wal-dir={wal}",
                          f"--name={member.name}", f"--initial-cluster={peers}", "--initial-cluster-token=gatehouse-test",
                          f"--initial-advertise-peer-urls={member.peer_url}", f"--initial-memory-map-size={(i + 1) << 30}",
                          "--timeout=5s", *flags)
            member.argv += [f"--wal-dir={wal}"]
        return members

    def check(self, members: EtcdCluster, revision: int) -> None:
        members.start()
        wait_for(lambda: "\nk3\n" in "\n" + self.ctl(members[1], "get", "k", "--prefix", "--keys-only") + "\n", "the keys")
        self.assertEqual(self.ctl(members[0], "get", "k1"), "")
        self.assertEqual(self.ctl(members[0], "user", "list"), "someone")
        self.assertEqual(len(self.ctl(members[2], "lease", "list").splitlines()), 2)
        put = json.loads(self.ctl(members[0], "put", "after", "it", "-w", "json"))
        self.assertEqual(put["header"]["revision"], revision + 1)
        members.assert_same()
        rows = member_rows.wait_until_same(members.members, members.directory)
        self.assertGreater(len(rows), 180)  # as many keys are left

    def test_both_ways_with_every_flag(self) -> None:
        for number, (binary, ctl) in enumerate(itertools.product((self.stock, self.ours), self.ctls)):
            with self.subTest(of=binary.name, by=ctl.name):
                member = self.source(binary)
                saved = member.directory / "saved.db"
                self.run_tool(ctl, f"--endpoints={member.endpoint}", "snapshot", "save", saved)
                revision = json.loads(self.ctl(member, "get", "x", "-w", "json"))["header"]["revision"]
                told = [json.loads(self.run_tool(tool, "snapshot", "status", saved, "-w", "json")) for tool in self.utils]
                self.assertEqual(told[0], told[1])
                self.assertEqual(told[0]["revision"], revision)
                copy = shutil.copy(saved, saved.with_name("copy.db"))  # which etcdutl changes
                hashes = [self.run_tool(tool, "hashkv", path, "-w", "json") for tool, path in zip(self.utils, (copy, saved))]
                self.assertEqual(json.loads(hashes[0]), json.loads(hashes[1]))
                if number % 2 == 0:
                    self.check(self.restored(saved, number // 2, []), revision)
                else:
                    self.check(self.restored(saved, number // 2, [f"--bump-revision={BUMP}", "--mark-compacted"]), revision + BUMP)

    def test_etcdctl_34_restores_ours_with_other_members(self) -> None:
        """It leaves the saved cluster's members in the database."""
        source = self.source(self.ours)
        saved = source.directory / "saved.db"
        self.run_tool(self.ctls[1], f"--endpoints={source.endpoint}", "snapshot", "save", saved)
        members = self.members_of([self.ours] * 3, start=False)
        peers = ",".join(f"{member.name}={member.peer_url}" for member in members)
        for member in members:
            self.run_tool(cluster.oracle_bin() / "etcdctl", "snapshot", "restore", saved, f"--data-dir={member.data_dir}", f"--name={member.name}",
                          f"--initial-cluster={peers}", f"--initial-advertise-peer-urls={member.peer_url}")
        for _ in range(2):
            members.start()
            self.ctl(members[0], "put", "new", "v")
            self.assertEqual(self.ctl(members[1], "get", "k3", "--keys-only").split(), ["k3"])
            self.assertEqual(self.ctl(members[2], "member", "list").count("started"), 3)
            for member in members:
                member.kill()

    def test_a_copied_database(self) -> None:
        """It has no hash, and the tools have to be told so."""
        for number, binary in enumerate((self.stock, self.ours)):
            member = self.source(binary)
            revision = json.loads(self.ctl(member, "get", "x", "-w", "json"))["header"]["revision"]
            member.stop()
            copy = member.directory / "copied.db"
            for tool in self.utils:
                self.run_tool(tool, "defrag", f"--data-dir={member.data_dir}")
            shutil.copy(member.data_dir / "member/snap/db", copy)
            self.check(self.restored(copy, number, ["--skip-hash-check"]), revision)

    def test_a_backup_from_before_the_storage_version(self) -> None:
        """etcd writes that row up to four seconds after the cluster's version, and as a leader announces neither again."""
        member = self.source(self.stock)
        member.stop()
        self.run_tool(self.utils[0], "migrate", f"--data-dir={member.data_dir}", "--target-version=3.5", "--force")
        early = shutil.copyfile(member.data_dir / "member/snap/db", member.directory / "early.db")
        self.assertNotIn(b"storageVersion", bolt.read(early)[b"meta"])
        alone = self.restored(early, 0, ["--skip-hash-check"])[0]  # without a quorum nothing comes by the log
        alone.spawn()
        # Not by its log: before its loop runs, a signal ends it without a commit.
        wait_for(lambda: cluster.http_get(alone.health_port, "/metrics"), "the member to answer")
        alone.stop()
        rows = bolt.read(alone.data_dir / "member/snap/db")
        self.assertEqual(rows[b"cluster"].get(b"clusterVersion"), b"3.7.0")
        self.assertEqual(rows[b"meta"].get(b"storageVersion"), b"3.7.0")


if __name__ == "__main__":
    support.main()
