#!/usr/bin/env tests/python
"""The compiler of cmake/install-toolchain links programs that run, and leaves no path of its own in those that are shipped."""

import pathlib
import shutil
import tempfile
import unittest

from tests.lib import cluster
from tests.packages.chroot import run
from tests.packages.quickstart_test import TOOLCHAIN

SOURCE = '#include <iostream>\nint main() { std::cout << "started"; }\n'


@unittest.skipUnless(shutil.which("micromamba"), "needs micromamba")
class Toolchain(unittest.TestCase):
    def link(self, *options):
        run(cluster.ROOT / "cmake/install-toolchain", TOOLCHAIN)
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "main.cc").write_text(SOURCE, encoding="utf-8")
        run(TOOLCHAIN / "bin/g++", "-fPIE", *options, work / "main.cc", "-o", work / "main")
        self.assertEqual(run(work / "main").strip(), "started")
        return work / "main"

    def test_a_development_build_finds_the_runtime_library(self):
        self.assertIn(str(TOOLCHAIN), run("ldd", self.link()))

    def test_shipped_programs_have_no_search_path(self):
        for options in (["-static-libstdc++", "-static-libgcc"], ["-static-pie"]):
            with self.subTest(options):
                self.assertNotIn("PATH)", run("readelf", "--dynamic", self.link(*options)))


if __name__ == "__main__":
    unittest.main()
