#!/usr/bin/env python3
"""The test runner, the lint script and CMake's check of dependencies, each on a small project."""

import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lint"))

import catalog
import lint
import stages
from report import Report

PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sample NONE)
enable_testing()
add_test(NAME e2e/new COMMAND echo "test_case (Suite) ... skipped 'needs root'")
add_test(NAME sim/new-soak COMMAND sh -c "echo skipped: Go is not installed && exit 77")
set_tests_properties(sim/new-soak PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME failing COMMAND false)
add_test(NAME unbuilt COMMAND ${CMAKE_BINARY_DIR}/bin/tool)
"""


class Tools(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.object(lint, "ROOT", self.root))

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def command(self, *words, check=True):
        return subprocess.run(words, cwd=self.root, capture_output=True, text=True, check=check)

    def configure(self):
        self.write("CMakeLists.txt", PROJECT)
        self.command("cmake", "-G", "Ninja", "-B", "build")

    def report(self, pattern):
        self.command("ctest", "--test-dir", "build", "-R", pattern, "--output-junit", self.root / "results.xml", check=False)
        report = Report()
        report.read_junit("default", self.root / "results.xml")
        return report

    def test_stages_and_targets_are_known_before_the_build(self):
        self.configure()
        tests = catalog.read(self.root / "build")
        self.assertEqual([stages.stage_of(test, "release") for test in tests], ["default", "soak", "default", "default"])
        self.assertEqual(stages.targets_of(tests[-1], {"bin/tool": "LINK", "bin/other": "LINK"}), {"bin/tool"})

    def test_skips_are_explained_and_fail_only_a_strict_run(self):
        self.configure()
        report = self.report("new")
        self.assertEqual(report.skips, {"needs root": ["e2e/new (in part)"], "Go is not installed": ["sim/new-soak"]})
        self.assertIn("To enable: install Go 1.26", report.text(strict=False))
        self.assertTrue(report.succeeded(strict=False))
        self.assertFalse(report.succeeded(strict=True))

    def test_a_missing_program_is_a_failure(self):
        self.configure()
        self.assertCountEqual(self.report("failing|unbuilt").failed, ["failing (default)", "unbuilt (default)"])

    def test_cmake_names_every_missing_package(self):
        done = self.command("cmake", "-G", "Ninja", "-S", catalog.ROOT, "-B", "build", "-DCMAKE_DISABLE_FIND_PACKAGE_yaml-cpp=ON",
                            "-DLLHTTP_INCLUDE_DIR=OFF", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("cmake/install-dependencies", done.stderr)
        self.assertRegex(done.stderr, r"apt-get install .* libyaml-cpp-dev (node-llhttp|libllhttp-dev)")

    def test_includes_point_one_way(self):
        for name in ("common/net/a.h", "ctl/cli/a.cc", "ctl/offline/a.cc", "member/a.cc", "proxy/a.cc"):
            self.write(name, '#include <sys/types.h>\n#include "member/wal/log.h"\n')
        self.assertEqual([line.split()[0] for line in lint.wrong_includes()], ["common/net/a.h", "ctl/cli/a.cc", "proxy/a.cc"])

    def test_moved_code_is_not_new(self):
        self.assertRaises(lint.NotHereError, lint.new_lines, "HEAD")
        kept, moved = ("".join(f"int {name}_function_number_{i}();\n" for i in range(count))
                       for name, count in (("kept", 20), ("moved", 3)))
        self.write("old/a.cc", '#include "old/a.h"\n' + kept + moved)
        lint.git("init")
        lint.git("add", ".")
        lint.git("-c", "user.name=test", "-c", "user.email=test@example.test", "commit", "--no-gpg-sign", "-m", "first")
        (self.root / "old/a.cc").unlink()
        self.write("new/a.cc", '#include "new/a.h"\n' + kept)
        self.write("new/b.cc", moved + "int one();\nint two();\n")
        lint.git("add", "--all")
        self.assertEqual(lint.new_lines("HEAD"), {"new/b.cc": [[4, 5]]})


if __name__ == "__main__":
    unittest.main(verbosity=2)
