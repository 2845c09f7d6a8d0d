#!/usr/bin/env tests/python
"""Snapshots that are compressed, archived or saved to something other than a regular file."""

import bz2
import gzip
import lzma
import os
import pathlib
import shutil
import socket
import subprocess

from tests.e2e import backup_support, support
from tests.e2e.backup_support import pairs, program, put
from tests.lib import cluster


class SnapshotFiles(backup_support.Case):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.member(backup=False)
        for key in "ab":
            put(self.source, key, os.urandom(700_000))
        self.work, self.temporary = self.scratch(), self.scratch()
        self.environment["TMPDIR"] = str(self.temporary)
        self.file = self.work / "snapshot"

    def save(self) -> bytes:
        self.ctl(self.source, "snapshot", "save", self.file)
        return self.file.read_bytes()

    def test_gzip_and_zstd(self) -> None:
        plain = self.save()
        status = self.tool("snapshot", "status", self.file)
        (restored,) = self.members(1, backup=False)
        for packed in (gzip.compress(plain[:7]) + gzip.compress(plain[7:]) + bytes(100),
                       subprocess.check_output(["zstd", "-q"], input=plain), subprocess.check_output(["pzstd", "-qc", self.file])):
            self.file.write_bytes(packed)
            self.assertEqual(self.tool("snapshot", "status", self.file), status)
            self.assertIn(f"{self.file}: the bytes are those that were saved", self.tool("check", "snapshot", self.file))
            self.restore(restored, command="snapshot", source=self.file)
            restored.start()
            self.assertTrue(pairs(restored) == pairs(self.source))
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_other_archives_and_damage(self) -> None:
        plain = self.save()
        packed = gzip.compress(plain)
        cases = {"(xz); unpack": lzma.compress(b"x"), "(bzip2); unpack": bz2.compress(b"x"), "truncated": packed[:-1],
                 "incorrect data check": packed[:-8] + bytes(8), "contains no data": gzip.compress(b""),
                 "(zstd): the file is truncated": subprocess.check_output(["zstd", "-q"], input=plain)[:-1]}
        for kind, name in (("zip", "zip"), ("tar", "tar"), ("gztar", "tar inside gzip")):
            cases[f"({name}); unpack"] = pathlib.Path(shutil.make_archive(self.scratch() / "a", kind, self.work)).read_bytes()
        restore = ("snapshot", "restore", self.file, "--data-dir", self.temporary / "data")
        for message, content in cases.items():
            self.file.write_bytes(content)
            for words in (("snapshot", "status", self.file), restore, (*restore, "--skip-hash-check")):
                self.assertIn(message, self.tool(*words, code=1))
        self.file.write_bytes(gzip.compress(plain[:-32] + bytes(32)))
        self.assertIn("expected sha256", self.tool(*restore, code=1))
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_save_never_replaces_a_special_file(self) -> None:
        def shell(script: str) -> tuple[int, str, str]:
            save = f"'{program('gatehousectl')}' --endpoints {self.source.endpoint} snapshot save"
            return cluster.command("bash", "-o", "pipefail", "-c", f"cd '{self.work}'; " + script.replace("SAVE", save), timeout_s=30)

        os.mkfifo(self.work / "pipe")
        # The same link as /dev/stdout, which a regression must not be able to replace.
        (self.work / "stdout").symlink_to("/proc/self/fd/1")
        for script in ("timeout 20 cat pipe > snapshot & SAVE pipe && wait", "SAVE stdout | gzip > snapshot", "SAVE stdout > snapshot",
                       "SAVE /dev/fd/3 3> snapshot"):
            code, out, err = shell(script)
            self.assertEqual((code, out), (0, ""), err)
            self.assertIn("Snapshot saved", err)
            self.assertIn("the bytes are those that were saved", self.tool("check", "snapshot", self.file))
        self.assertEqual(shell("SAVE stdout > snapshot 2>&1")[0], 0)
        self.assertIn("the bytes are those that were saved", self.tool("check", "snapshot", self.file))
        self.assertIn("name a file in it", shell("mkdir folder && SAVE folder")[2])
        self.assertFalse((self.work / "folder.part").exists())
        self.assertEqual(shell("SAVE stdout | true")[0], 5)
        self.assertIn("is not open", shell("SAVE /dev/fd/4")[2])
        with socket.create_server(str(self.work / "socket"), family=socket.AF_UNIX):
            self.assertIn("name a file or a pipe", shell("SAVE socket")[2])
        self.assertTrue((self.work / "pipe").is_fifo() and (self.work / "stdout").is_symlink() and (self.work / "socket").is_socket())


if __name__ == "__main__":
    support.main()
