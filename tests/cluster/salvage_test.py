#!/usr/bin/env tests/python
"""Stopped members whose files were damaged, removed or mixed up."""

import os
import pathlib
import shutil
from collections.abc import Callable

from tests.cluster import support
from tests.cluster.autopilot_support import AutopilotCase, without_checksums
from tests.cluster.integrity_test import DATA, PAGE, damage, fill, get, overwrite, tool, write
from tests.lib import cluster
from tests.lib.etcd_rest import b64

DB = "member/snap/db"
WAL = "member/wal/0000000000000000-0000000000000000.wal"
ALL_KEYS = f", {len(DATA) + 1} keys"


def damage_log(member: cluster.Member, key: str, size: int = 512) -> None:
    with open(member.data_dir / WAL, "r+b") as file:
        at = file.read(1 << 20).index(DATA[key].encode())
        os.pwrite(file.fileno(), bytes(size), at // size * size)


class Salvage(AutopilotCase):
    def expect(self, member: cluster.Member, change: Callable[[], object], code: int, text: str) -> None:
        """Salvages the changed directory, then undoes the change."""
        before = {}
        for path in (member.data_dir / DB, member.data_dir / WAL):
            with open(path, "rb") as file:
                before[path] = file.read(1 << 20)
        change()
        saved = member.directory / "salvaged.db"
        saved.unlink(missing_ok=True)
        result = tool("snapshot", "salvage", member.data_dir, saved)
        self.assertRegex(result.stdout, "(?s)" + text)
        self.assertEqual(result.returncode, code, result.stdout)
        for path, content in before.items():
            path.write_bytes(content)

    def save(self, member: cluster.Member) -> pathlib.Path:
        saved = member.directory / "saved.db"
        self.ctl(member, "snapshot", "save", str(saved))
        return saved

    def test_the_log_and_the_database_make_up_for_each_other(self) -> None:
        member = fill(self.members(1, "--snapshot-count=50"))[0]
        member.stop()
        db, wal = member.data_dir / DB, member.data_dir / WAL
        for change in (lambda: damage_log(member, "k030"), lambda: damage_log(member, "k110", 1), lambda: damage(member, "k010"),
                       lambda: os.truncate(db, 20000), lambda: os.truncate(db, 0), db.unlink,
                       lambda: overwrite(member, 0, bytes(2 * PAGE))):
            self.expect(member, change, 0, ALL_KEYS)
        for change in (wal.unlink, lambda: os.truncate(wal, 0), lambda: os.truncate(wal, 5000)):
            self.expect(member, change, 1, "may be lost.*" + ALL_KEYS)
        damage_log(member, "k030", 1)
        self.expect(member, lambda: db.write_bytes(without_checksums(db.read_bytes())), 0, ALL_KEYS)
        self.expect(member, db.unlink, 1, "after revision 31 are lost.*, 30 keys")

    def test_writes_after_a_lost_sector_are_recovered_even_after_a_failed_start(self) -> None:
        member = fill(self.members(1))[0]
        older = self.save(member)
        write(member, "only in the log")
        member.kill()
        shutil.copy(older, member.data_dir / DB)
        damage_log(member, "k030")
        self.expect(member, lambda: self.assertRaises(cluster.StartError, member.start), 0, f", {len(DATA) + 2} keys")

    def test_a_database_from_before_a_restore_is_refused(self) -> None:
        members = self.members(1)
        member = members[0]
        write(member, "before")
        parent = self.save(member).rename(member.directory / "parent.db")
        member.stop()
        shutil.rmtree(member.data_dir)
        self.assertEqual(tool("snapshot", "restore", parent, f"--data-dir={member.data_dir}").returncode, 0)
        member.start()
        write(member, "after")
        own = self.save(member)
        fill(members)
        member.stop()
        self.expect(member, (member.data_dir / DB).unlink, 1, "does not contain the whole history")
        self.expect(member, lambda: shutil.copy(parent, member.data_dir / DB), 1, "another history")
        shutil.copy(parent, member.data_dir / DB)
        self.assertIn("another history", tool("check", "data-dir", member.data_dir).stdout)
        for _ in range(2):
            self.assertRaisesRegex(cluster.StartError, "snap/db: is from another history", member.start)
        (member.data_dir / DB).write_bytes(without_checksums(parent.read_bytes()))
        self.assertRaisesRegex(cluster.StartError, "snap/db: is from another cluster", member.start)
        shutil.copy(own, member.data_dir / DB)
        member.start()
        write(member, "caught up")
        self.assertEqual(get(member, "k119"), b64(DATA["k119"]))

    def test_a_member_with_a_foreign_database_rejoins(self) -> None:
        stranger = self.members(1)[0]
        write(stranger, "foreign")
        members = fill(self.cluster())
        victim = members.followers()[0]
        former = self.await_member(victim)
        victim.stop()
        shutil.copy(self.save(stranger), victim.data_dir / DB)
        victim.start()
        self.await_member(victim, former)
        members.assert_same()

    def test_restore_refuses_a_database_without_its_log_and_an_empty_file(self) -> None:
        member = self.members(1)[0]
        member.stop()
        copy, empty = member.directory / "copy.db", member.directory / "empty.db"
        shutil.copy(member.data_dir / DB, copy)
        empty.touch()
        for source, code, text in ((member.data_dir / DB, 128, "snapshot salvage"), (copy, 0, "restored"), (empty, 1, "the snapshot is empty")):
            target = member.directory / f"restored-{code}"
            result = tool("snapshot", "restore", source, "--skip-hash-check", f"--data-dir={target}")
            self.assertIn(text, result.stdout)
            self.assertEqual((result.returncode, target.exists()), (code, code == 0))


if __name__ == "__main__":
    support.main()
