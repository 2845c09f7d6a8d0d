#!/usr/bin/env tests/python
"""clang-tidy and the analyzer find bugs that are planted in a source of a merged unit."""

import contextlib
import io
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

import lint

PROJECT = {
    "CMakeLists.txt": f"""
        cmake_minimum_required(VERSION 4.4)
        project(sample CXX)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        set(GATEHOUSE_UNITY ON)
        include({lint.ROOT}/cmake/Units.cmake)
        include_directories(.)
        add_library(product)
        gatehouse_compile(product member/first.cc member/state.cc)
        add_executable(unit tests/unit.cc)
        add_executable(fuzz EXCLUDE_FROM_ALL tests/fuzz/parser.cc)""",
    ".clang-tidy": (lint.ROOT / ".clang-tidy").read_text(),
    "member/first.cc": "",
    "member/state.h": "inline int count;\n",
    "member/state.cc": '#include "member/state.h"\nint get() { return count; }\n',
    "proxy/parser.h": "int parse();\n",
    "tests/unit.cc": "#error not checked\n",
    "tests/fuzz/parser.cc": '#include "proxy/parser.h"\nint fuzz() { return parse(); }\n',
}
PLANTED = {
    "core.NullDereference": "int read(bool given, int value) { int* at = nullptr; if (given) at = &value; return *at; }",
    "cplusplus.NewDelete": "int read() { int* at = new int(1); delete at; return *at; }",
    "cplusplus.NewDeleteLeaks": "int read() { int* at = new int(1); return *at; }",
}


@unittest.skipUnless(shutil.which(f"clang-tidy-{lint.CLANG}"), "clang-tidy is not installed")
class Findings(unittest.TestCase):
    def setUp(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(root / "cache")))
        self.enterContext(mock.patch.multiple(lint, ROOT=root, RELEASE="HEAD"))
        for name, text in PROJECT.items():
            self.write(name, text)
        lint.git("init")
        lint.git("add", ".")
        lint.git("-c", "user.name=test", "-c", "user.email=test@example.test", "commit", "--no-gpg-sign", "-m", "release")
        subprocess.run(["cmake", "-G", "Ninja", "-B", "build"], cwd=root, capture_output=True, check=True)

    def write(self, name, text):
        (lint.ROOT / name).parent.mkdir(parents=True, exist_ok=True)
        (lint.ROOT / name).write_text(text)

    def result(self, check):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            return check(lint.ROOT / "build"), output.getvalue()

    def assert_finds(self, check, finding):
        code, output = self.result(check)
        self.assertEqual(code, 1)
        self.assertRegex(output, rf"(?s){finding}.*1 checked, 0 cached")

    def test_the_analyzer_sees_every_source_of_a_unit(self):
        self.assertEqual(self.result(lint.analyzer), (0, "Units: 1 checked, 0 cached\n"))
        for name, bug in PLANTED.items():
            with self.subTest(name):
                self.write("member/state.cc", bug)
                self.assert_finds(lint.analyzer, rf"state\.cc.*\[clang-analyzer-{name}\b")

    def test_a_changed_header_breaks_a_fuzz_target(self):
        self.write("proxy/parser.h", "int parse(int limit);\n")
        self.assert_finds(lint.tidy, r"parser\.cc.*no matching function")

    def test_an_unguarded_access_on_an_old_line(self):
        self.write("member/state.h", 'inline struct [[clang::capability("mutex")]] Mutex {} mutex;\n'
                                     "inline int count __attribute__((guarded_by(mutex)));\n")
        self.assert_finds(lint.tidy, r"state\.cc.*requires holding")

    def test_a_limit_to_directories_keeps_the_units_that_include_them(self):
        self.write("proxy/parser.h", "int parse(int limit = 0);\n")
        self.write("member/first.cc", "#error outside the limit\n")
        with mock.patch.dict(os.environ, GATEHOUSE_LINT_DIRECTORIES="proxy"):
            self.assertEqual(self.result(lint.tidy), (0, "Units: 1 checked, 0 cached\n"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
