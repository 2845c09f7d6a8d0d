#!/usr/bin/env tests/python
"""Backups that are intact, but may not hold the state that the operator means."""

import datetime
import shutil
import time

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, put, wait_for_backup
from tests.e2e.transfer_support import apply
from tests.lib import cluster
from tests.lib.cluster import start_together, wait_for

PRECISION_S = 1


def moment() -> str:
    """A --to-time flag that is further from the next write than the precision of a backup's times."""
    time.sleep(0.05)
    now = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(PRECISION_S + 0.1)
    return f"--to-time={now}"


class Doubt(backup_support.Case):
    def attempt(self, *flags: str, code: int = 0) -> str:
        return self.tool("backup", "restore", self.target, "--data-dir", self.scratch() / "data", *flags, code=code)

    def single_writer(self, *flags: str) -> tuple[cluster.Member, cluster.Member]:
        """A member without a backup, and the follower that writes it."""
        first, second, writer = self.members(3, backup=False)
        writer.argv += [f"--backup-to={self.target}", *flags]
        start_together(first, second)
        start_together(writer)
        wait_for_backup(writer, put(first, "k"))
        return first, writer

    def wait_for_confirmation(self, writer: cluster.Member) -> None:
        """Until the head says that the writer was up to date a second ago. Grants advance the log, but not the revision."""
        wanted_ms = (time.time() - PRECISION_S) * 1000
        (head,) = self.target.glob("*/head")
        wait_for(lambda: call(writer, "lease/grant", TTL=600) and int.from_bytes(head.read_bytes()[112:120], "little") > wanted_ms,
                 "a confirmed head")

    def test_a_time_at_which_the_writer_missed_writes_is_refused(self) -> None:
        other, writer = self.single_writer()
        for leave, come_back in ((writer.stop, writer.start), (writer.pause, writer.resume)):
            old = put(writer, "k", "old")
            before = moment()
            self.wait_for_confirmation(writer)
            wait_for_backup(writer, put(writer, "k", "seen"))
            leave()
            put(other, "k", "good")
            during = moment()
            bad = put(other, "k", "bad")
            come_back()
            wait_for_backup(writer, bad)
            candidates = f"revisions {old + 1} to {bad};"
            self.assertIn(candidates, self.attempt(during, code=1))
            self.assertIn(candidates, apply(self, other, "rollback", "k", "--from", self.target, during, code=1))
            self.assertIn(f"Restored revision {old} ", self.attempt(before))

    def test_merged_segments_keep_the_doubt(self) -> None:
        other, writer = self.single_writer("--backup-snapshot-interval=500ms")
        writer.pause()
        missed = put(other, "k")
        during = moment()
        writer.resume()
        wait_for_backup(writer, missed)
        segments = [each for each in self.target.glob("*/log/*") if int(each.name.split("-")[2]) == missed]

        def merged() -> bool:
            put(other, "k")
            index = int(segments[0].name.split("-")[1])
            ranges = (each.name.split("-") for each in self.target.glob("*/log/*"))
            return any(int(after) < index < int(last) for after, last, *_ in ranges)

        wait_for(merged, "a merged segment", 60)
        self.assertIn(f"revisions {missed - 1} to ", self.attempt(during, code=1))

    def test_a_restart_that_misses_nothing_is_accepted(self) -> None:
        other, writer = self.single_writer()
        writer.stop()
        during = moment()
        writer.start()
        later = put(writer, "k")
        wait_for_backup(writer, later)
        self.assertIn(f"Restored revision {later - 1} ", self.attempt(during))
        self.assertIn("add --prefix", self.ctl(other, "rollback", "k/", "--to-revision=1", code=1))

    def test_a_linked_generation_is_followed(self) -> None:
        member = self.member()
        revision = put(member, "k")
        member.stop()
        (generation,) = self.target.glob("2*")
        moved = generation.rename(self.scratch() / "moved")
        generation.symlink_to(moved)
        self.assertIn(f"Restored revision {revision} ", self.attempt())
        shutil.rmtree(moved)
        self.assertIn("is a link", self.attempt(code=1))

    def test_verify_repeats_the_doubts_of_restore(self) -> None:
        member = self.member()
        wait_for_backup(member, put(member, "k"))
        parent = self.generations()[0]["generation"]
        for doubt, code in (("restore drill", 0), ("branch from one ancestor", 1)):
            self.restore(member, "--generation", parent)
            member.start()
            wait_for_backup(member, put(member, "k"))
            self.assertIn(doubt, self.attempt(code=code))
            self.assertIn(doubt, self.tool("backup", "verify", self.target))

    def test_targets_that_would_lose_the_backup_are_refused(self) -> None:
        (member,) = self.members(1, backup=False)
        for target, cause in ((f"{member.data_dir}/b", "inside the data directory"), (self.target / "$(B)", "variables are not expanded"),
                              (self.target / "unmounted/b", "does not exist; mount or create it")):
            member.argv.append(f"--backup-to={target}")
            member.spawn()
            self.assertNotEqual(member.process.wait(30), 0)
            member.argv.pop()
            self.assertIn(cause, member.log())

    def test_the_tool_reads_the_endpoint_of_the_members(self) -> None:
        self.environment.update(ETCD_BACKUP_S3_ENDPOINT="ftp://127.0.0.1", AWS_ENDPOINT_URL_S3=f"http://127.0.0.1:{cluster.free_port()}",
                                AWS_ACCESS_KEY_ID="madeup", AWS_SECRET_ACCESS_KEY="madeup")
        self.assertIn("https://", self.tool("backup", "verify", "s3://bucket/prod", code=1))


if __name__ == "__main__":
    support.main()
