#!/usr/bin/env tests/python
"""Continuous backup of a cluster whose leader is etcd 3.7, restored and rolled back with etcd."""

from tests.e2e import backup_support, support
from tests.e2e.backup_support import BUMP, call, pairs, put, values, wait_for_backup
from tests.e2e.transfer_support import apply
from tests.lib import cluster
from tests.lib.cluster import start_together


class Mixed(backup_support.Case):
    def test_follower_backs_up_and_etcd_starts_from_the_restore(self):
        binary = cluster.server_binary(cluster.ETCD_37)
        etcd, other, ours = self.members(3, backup=False)
        etcd.argv[0] = other.argv[0] = str(binary)
        ours.argv += [f"--backup-to={self.target}", "--election-timeout=20000", "--initial-election-tick-advance=false"]
        start_together(etcd, other, ours)
        wait_for_backup(ours, 1)
        call(etcd, "lease/grant", ID=7, TTL=600)
        put(etcd, "leased", lease=7)
        self.ctl(etcd, "user", "add", "app:pw")
        old = put(etcd, "k", "old")
        revision = put(other, "k", "new")
        wait_for_backup(ours, revision)
        status = call(ours, "maintenance/status")
        self.assertNotEqual(status["leader"], status["header"]["member_id"])
        self.assertIn(f"hashkv {call(other, 'maintenance/hashkv')['hash']}", self.tool("backup", "verify", self.target))

        restored = self.restored(binary=binary)
        self.assertEqual(pairs(restored), pairs(etcd))
        self.assertEqual(call(restored, "lease/timetolive", ID=7)["grantedTTL"], "600")
        self.assertEqual(self.ctl(restored, "user", "list"), "app\n")
        self.assertEqual(put(restored, "extra"), revision + BUMP + 1)
        apply(self, restored, "rollback", "", "--prefix", "--to-revision", old, "--from", self.target)
        self.assertEqual(values(restored), {"k": "old", "leased": "v"})


if __name__ == "__main__":
    support.main()
