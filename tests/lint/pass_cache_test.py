#!/usr/bin/env python3
"""A cached pass of clang-tidy is reused only while nothing that it depends on has changed."""

import contextlib
import io
import json
import os
import pathlib
import shutil
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True

import lint

CHECKED, CACHED, FAILED = (0, "1 checked, 0 cached"), (0, "0 checked, 1 cached"), (1, "1 checked, 0 cached")
SOURCE = '#include "types.h"\nResult half(int number) { return number / 2; }\n'
CONFIGURATION = "HeaderFilterRegex: '.*'\nChecks: -*,bugprone-integer-division"


@unittest.skipUnless(shutil.which(f"clang-tidy-{lint.CLANG}"), "clang-tidy is not installed")
class Cache(unittest.TestCase):
    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.scratch / "cache")))
        self.enterContext(mock.patch.multiple(lint, ROOT=self.scratch / "tree", RELEASE="HEAD"))
        (lint.ROOT / "build").mkdir(parents=True)
        for name, text in {"a.cc": "", "types.h": '#include "result.inc"\n', "result.inc": "using Result = RESULT;\n",
                           ".clang-tidy": CONFIGURATION}.items():
            self.write(name, text)
        lint.git("init")
        self.commit()
        self.write("a.cc", SOURCE)
        self.assertEqual(self.tidy(), CHECKED)

    def write(self, name, text):
        (lint.ROOT / name).write_text(text)

    def commit(self):
        lint.git("add", ".")
        lint.git("-c", "user.name=test", "-c", "user.email=test@example.test", "commit", "--no-gpg-sign", "-m", "baseline")

    def tidy(self, result="int"):
        build, source = lint.ROOT / "build", lint.ROOT / "a.cc"
        self.write("build/compile_commands.json", json.dumps([
            {"directory": str(build), "file": str(source), "command": f"/usr/bin/c++ -DRESULT={result} -o a.o -c {source}"}]))
        with contextlib.redirect_stdout(io.StringIO()) as output:
            return lint.tidy(build), output.getvalue().splitlines()[-1].removeprefix("Units: ")

    def test_another_work_tree_with_an_unrelated_change_reuses_the_result(self):
        lint.ROOT = lint.ROOT.rename(self.scratch / "other")
        self.write("unrelated.h", "int unrelated();\n")
        lint.git("add", ".")
        self.assertEqual(self.tidy(), CACHED)

    def test_a_changed_source_fails_every_time(self):
        self.write("a.cc", SOURCE.replace("Result", "double"))
        self.assertEqual([self.tidy(), self.tidy()], [FAILED, FAILED])

    def test_a_changed_indirect_include(self):
        self.write("result.inc", "using Result = double;\n")
        self.assertEqual(self.tidy(), FAILED)

    def test_a_missing_include(self):
        (lint.ROOT / "result.inc").unlink()
        self.assertEqual(self.tidy(), FAILED)

    def test_changed_flags(self):
        self.assertEqual(self.tidy(result="double"), FAILED)

    def test_a_changed_configuration(self):
        self.write(".clang-tidy", CONFIGURATION + ",modernize-use-trailing-return-type")
        self.assertEqual(self.tidy(), FAILED)

    def test_another_version(self):
        with mock.patch("subprocess.check_output", return_value="LLVM version 99"):
            self.assertEqual(self.tidy(), CHECKED)

    def test_a_header_without_a_source_is_checked(self):
        self.commit()
        self.write("types.h", '#include "result.inc"\ninline double third(int number) { return number / 3; }\n')
        self.assertEqual(self.tidy(), FAILED)


if __name__ == "__main__":
    unittest.main(verbosity=2)
