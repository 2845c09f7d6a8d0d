#!/usr/bin/env tests/python
"""What other programs leave is taken: directories that a restore of any kind made, data directories with other files in them."""

import contextlib
import json
import subprocess

from tests.cluster import support
from tests.cluster.support import MEMBER_BINARY, SHORT_LOG, Case
from tests.lib import cluster
from tests.lib.cluster import wait_for

BUMP = ["--bump-revision=1000", "--mark-compacted"]


class TakenOver(Case):
    def run_tool(self, *words, code=0):
        done = subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=support.CALL_TIMEOUT_S, check=False)
        self.assertEqual(done.returncode, code, f"{words}: {done.stderr}")
        return done.stderr

    def tools(self):
        """etcdutl where there is one, and ours."""
        ours = MEMBER_BINARY().with_name("gatehousectl")
        try:
            return [cluster.oracle_go_bin() / "etcdutl", ours]
        except cluster.NotHere:
            return [ours]

    def saved(self):
        """A backup with two keys, one of which was deleted."""
        member = self.members(1)[0]
        self.ctl(member, "put", "a", "1")
        self.ctl(member, "put", "b", "2")
        self.ctl(member, "del", "b")
        path = member.directory / "saved.db"
        self.ctl(member, "snapshot", "save", path)
        member.stop()
        return path

    def restore(self, tool, saved, member, *flags, code=0):
        return self.run_tool(tool, "snapshot", "restore", saved, f"--data-dir={member.data_dir}", f"--name={member.name}",
                             f"--initial-cluster={member.name}={member.peer_url}", "--initial-cluster-token=gatehouse-test",
                             f"--initial-advertise-peer-urls={member.peer_url}", *flags, code=code)

    def not_started(self):
        members = self.members_of([MEMBER_BINARY()], start=False)
        members.flags += SHORT_LOG  # for the members that are added later
        return members

    def test_a_bumped_revision(self):
        saved = self.saved()
        for tool in self.tools():
            members = self.not_started()
            first = members[0]
            first.argv += SHORT_LOG
            self.restore(tool, saved, first, *BUMP)
            for _ in range(2):
                first.start()
                self.assertEqual(self.ctl(first, "get", "a").split(), ["a", "1"])
                first.kill()
            first.start()
            self.refused(first, "compacted", "get", "a", "--rev=5")
            revision = json.loads(self.ctl(first, "put", "c", "3", "-w", "json"))["header"]["revision"]
            self.assertGreater(revision, 1000)
            # Enough for the log to begin later: who joins gets all of it as a snapshot.
            support.put_many(first, 300)
            kinds = [MEMBER_BINARY()]
            with contextlib.suppress(cluster.NotHere):
                kinds.append(cluster.server_binary(cluster.ETCD_37))
            for i, binary in enumerate(kinds):
                self.join(members, f"m{i + 1}", binary)
                members.assert_same()
            self.ctl(first, "compact", str(revision))
            members.assert_same()
            for member in members:
                self.assertEqual(self.ctl(member, "get", "", "--from-key", "--limit=1").split(), ["a", "1"])

    def join(self, members, name, binary):
        joined = members.add(name, "--learner", binary=binary)
        joined.start()
        wait_for(lambda: support.etcdctl(members[0], "member", "promote", joined.id)[0] == 0, "the promotion")

    def test_files_of_others_in_the_data_directory(self):
        member = self.not_started()[0]
        (member.data_dir / "wal").mkdir(parents=True)
        for name in ("config", "name", "log.txt"):
            (member.data_dir / name).write_text("x")
        member.argv += [f"--wal-dir={member.data_dir}/wal"]
        for _ in range(2):
            member.start()
            self.assertIn('"msg":"found invalid file under data directory","filename":"config"', member.log())
            member.kill()
        self.assertEqual((member.data_dir / "config").read_text(), "x")

    def test_a_restore_that_fails_leaves_nothing(self):
        saved = self.saved()
        tool = self.tools()[-1]
        cut = saved.with_name("cut.db")
        cut.write_bytes(saved.read_bytes()[:-32])
        damaged = saved.with_name("damaged.db")
        damaged.write_bytes(saved.read_bytes()[:-1] + b"x")
        member = self.not_started()[0]
        member.data_dir = member.data_dir / "not" / "there"
        apart = member.directory / "apart"
        before = sorted(member.directory.rglob("*"))
        for wal in ([], [f"--wal-dir={apart}/wal"]):
            self.assertIn("missing hash", self.restore(tool, cut, member, *wal, code=1))
            self.assertIn("expected sha256", self.restore(tool, damaged, member, *wal, code=1))
            self.restore(tool, saved.with_name("none"), member, *wal, code=1)
            self.assertEqual(sorted(member.directory.rglob("*")), before)
        # What a killed one leaves is no obstacle either.
        (member.data_dir / "member.unfinished" / "snap").mkdir(parents=True)
        self.restore(tool, cut, member, "--skip-hash-check")
        self.assertEqual([each.name for each in member.data_dir.iterdir()], ["member"])
        self.assertIn("not empty", self.restore(tool, saved, member, code=1))
        member.argv[member.argv.index("--data-dir") + 1] = member.data_dir
        member.start()
        self.assertEqual(self.ctl(member, "get", "a").split(), ["a", "1"])


if __name__ == "__main__":
    support.main()
