#!/usr/bin/env python3
"""The daemons' manual pages: what --help says of flags, as groff reads it.    manuals_test.py DIRECTORY PROGRAM..."""

import pathlib
import re
import shutil
import subprocess
import sys
import unittest

DIRECTORY = pathlib.Path(sys.argv[1])
PROGRAMS = [pathlib.Path(program) for program in sys.argv[2:]]


def flags(text):
    return re.findall(r"^  --([a-z0-9-]+)", re.sub(r"(?s)\nMain flags:.*?\n\n", "\n", text), flags=re.MULTILINE)


class Manuals(unittest.TestCase):
    def test_every_flag_is_in_the_manual(self):
        for program in PROGRAMS:
            told = flags(subprocess.run([program, "--help"], capture_output=True, text=True, check=True).stdout)
            self.assertGreater(len(told), 20)
            page = (DIRECTORY / f"{program.name}.8").read_text(encoding="utf-8")
            self.assertEqual(re.findall(r"^\\fB\\-\\-([^ ]*?)\\fR", page, flags=re.M), [flag.replace("-", r"\-") for flag in told])

    def test_groff_reads_it(self):
        if not shutil.which("groff"):
            self.skipTest("groff is not installed")
        for program in PROGRAMS:
            done = subprocess.run(["groff", "-man", "-Tascii", "-ww", DIRECTORY / f"{program.name}.8"], capture_output=True,
                                  text=True, check=False)
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn("Each flag has an environment variable", re.sub(r".\x08", "", re.sub(r"\s+", " ", done.stdout)))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
