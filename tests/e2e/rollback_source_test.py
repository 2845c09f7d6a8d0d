#!/usr/bin/env tests/python
"""`gatehousectl rollback --from`: by time, and which backups it accepts."""

import concurrent.futures
import datetime
import pathlib
import shutil

from tests.e2e import backup_support, support
from tests.e2e.backup_support import call, put, values, wait_for_backup
from tests.e2e.transfer_support import apply
from tests.lib import cluster
from tests.lib.cluster import wait_for


def now() -> str:
    return datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


class Sources(backup_support.Case):
    def rollback(self, server: cluster.Daemon, *flags: object, code: int = 0) -> str:
        return apply(self, server, "rollback", "", "--prefix", "--from", self.target, *flags, code=code)

    def covered_time(self, member: cluster.Daemon) -> str:
        """The current time, once the backup has passed it. Grants advance the log, but not the revision."""
        moment = now()
        wait_for(lambda: call(member, "lease/grant", TTL=600) and max(each["updated"] for each in self.generations()) > moment,
                 "the backup to pass the time")
        return moment

    def test_by_time(self) -> None:
        member = self.member()
        old = put(member, "k", "old")
        wait_for_backup(member, old)
        moment = self.covered_time(member)
        call(member, "kv/compaction", revision=put(member, "k", "bad"))
        self.assertIn(f"back to revision {old}:", self.rollback(member, "--to-time", moment))
        self.assertEqual(values(member), {"k": "old"})
        self.assertIn("does not cover", self.rollback(member, "--to-time=2999-01-01T00:00:00Z", code=1))
        self.assertIn("does not contain", self.rollback(member, "--to-time=2001-01-01T00:00:00Z", code=1))
        self.assertIn("time zone", self.rollback(member, "--to-time=12:00", code=128))
        self.assertIn("either", self.rollback(member, "--to-time", moment, "--to-revision=1", code=128))
        self.assertIn("requires --from", self.ctl(member, "rollback", "k", "--to-time", moment, code=128))

    def test_another_cluster_with_the_same_id_and_location(self) -> None:
        member = self.member()
        wait_for_backup(member, put(member, "theirs"))
        member.kill()
        theirs = ("--generation", self.generations()[0]["generation"])
        shutil.rmtree(member.data_dir)
        self.found_without_backup(member)
        member.start()
        wait_for_backup(member, put(member, "ours"))
        wait_for_backup(member, put(member, "mistake"))
        self.assertIn("of another cluster", self.rollback(member, "--to-revision=2", *theirs, code=1))
        self.rollback(member, "--to-revision=2")
        self.assertEqual(values(member), {"ours": "v"})
        self.rollback(member, "--to-revision=2", *theirs, "--allow-foreign-backup")
        self.assertEqual(values(member), {"theirs": "v"})

    def test_a_recent_time_on_an_idle_cluster(self) -> None:
        member = self.member()
        wait_for_backup(member, put(member, "k", "old"))
        moment = now()
        self.assertIn("Nothing to change", self.rollback(member, "--to-time", moment))
        put(member, "k", "bad")
        self.rollback(member, "--to-time", moment)
        self.assertEqual(values(member), {"k": "old"})

    def test_a_copy_of_the_volumes_with_its_own_backup(self) -> None:
        member, own = self.member(), self.target
        put(member, "shared")
        member.stop()
        self.target = self.scratch() / "staging"
        (copy,) = self.members(1)
        shutil.copytree(member.data_dir, copy.data_dir)
        cluster.start_together(member, copy)
        old = put(member, "k", "ours")
        wait_for_backup(copy, put(copy, "k", "theirs"))
        self.assertIn(copy.endpoint, self.generations()[0]["writer"])
        call(member, "kv/compaction", revision=put(member, "k", "bad"))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            refusal = pool.submit(self.rollback, member, "--to-revision", old, code=1)
            wait_for(lambda: call(copy, "lease/grant", TTL=600) and refusal.done(), "the refusal")  # an idle backup takes longer
        self.assertIn("a copy of this cluster's volumes", refusal.result())
        wait_for_backup(copy, put(copy, "k", "later"))
        self.assertIn("disagree", self.rollback(member, "--to-revision", old, code=1))
        self.target = own
        self.rollback(member, "--to-revision", old)
        self.assertEqual(values(member), {"shared": "v", "k": "ours"})

    def test_an_earlier_generation_is_confirmed_by_the_current_one(self) -> None:
        member = self.member()
        old = put(member, "k", "old")
        for argv in ([word for word in member.argv if not word.startswith("--backup")], member.argv):
            member.stop()
            member.argv = argv
            member.start()
            revision = put(member, "k", "bad")
        wait_for_backup(member, revision)
        call(member, "kv/compaction", revision=revision)
        self.assertEqual(len(self.generations()), 2)
        self.rollback(member, "--to-revision", old)
        self.assertEqual(values(member), {"k": "old"})

    def test_an_ancestor_counts_only_until_it_was_left(self) -> None:
        parent = self.member()
        first, fork = put(parent, "a"), put(parent, "b")
        wait_for_backup(parent, fork)
        at_fork = self.covered_time(parent)
        wait_for_backup(parent, put(parent, "c"))
        after_fork = self.covered_time(parent)
        child = self.restored("--to-revision", fork)
        for flag in (f"--to-revision={fork + 1}", f"--to-time={after_fork}", f"--to-time={self.covered_time(parent)}"):
            self.assertIn("diverged", self.rollback(child, flag, code=1))
        self.rollback(child, "--to-revision", first)
        self.assertEqual(values(child), {"a": "v"})
        self.rollback(child, "--to-time", at_fork)
        self.assertEqual(values(child), {"a": "v", "b": "v"})

    def test_backup_without_a_history(self) -> None:
        self.target = pathlib.Path(__file__).resolve().with_name("backup_format_1")
        own = self.restored()
        put(own, "k", "bad")
        self.rollback(own, "--to-revision=4")
        self.assertEqual(values(own), {"k": "new", "leased": "v"})
        other = self.member(backup=False)
        for key in "abcd":
            put(other, key)
        self.assertIn("of another cluster", self.rollback(other, "--to-revision=4", code=1))

    def test_etcd_with_the_same_cluster_id(self) -> None:
        member = self.member()
        put(member, "same")
        wait_for_backup(member, put(member, "k", "theirs"))
        member.kill()
        shutil.rmtree(member.data_dir)
        member.argv = [str(cluster.oracle_bin() / "etcd"), *(word for word in member.argv[1:] if not word.startswith("--backup"))]
        member.start()
        self.assertIn("has not reached", self.rollback(member, "--to-revision=3", code=1))
        put(member, "same")
        put(member, "k", "ours")
        self.assertIn('disagree about the key "k"', self.rollback(member, "--to-revision=3", code=1))
        call(member, "kv/compaction", revision=put(member, "later"))
        self.assertIn('disagree about the key "k"', self.rollback(member, "--to-revision=3", code=1))


if __name__ == "__main__":
    support.main()
