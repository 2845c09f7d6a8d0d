#!/usr/bin/env tests/python
"""The test runner, the lint script and CMake's check of dependencies, each on a small project."""

import pathlib
import re
import subprocess
import tempfile
import unittest
from unittest import mock

import catalog
import lint
import main
import programs
import stages
from report import Report

PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample NONE)
enable_testing()
add_test(NAME e2e/new COMMAND echo "test_case (Suite) ... skipped 'needs root'")
add_test(NAME sim/new-soak COMMAND sh -c "echo skipped: Go is not installed && exit 77")
set_tests_properties(sim/new-soak PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME failing COMMAND false)
add_test(NAME unbuilt COMMAND ${CMAKE_BINARY_DIR}/bin/tool)
"""
SCRIPTS = """
foreach(name e2e/tls crash/disk)
  add_test(NAME ${name} COMMAND python3 ${CMAKE_SOURCE_DIR}/sample_test.py ${CMAKE_BINARY_DIR}/bin/gatehouse-proxy)
  set_tests_properties(${name} PROPERTIES ENVIRONMENT GATEHOUSE_MEMBER=${CMAKE_BINARY_DIR}/bin/gatehouse-member)
endforeach()
"""
SAMPLE = """
import os, sys
print("got", os.environ["GATEHOUSE_MEMBER"], *sys.argv[1:])
"""
GO_SAMPLE = """
import unittest
from tests.lib import go_cases
class Mixed(unittest.TestCase):
    def test_plain(self): pass
    @go_cases.needs_go
    def test_with_go(self): pass
@go_cases.needs_go
class Marked(Mixed): pass
unittest.main(argv=["sample", "-v"], testLoader=go_cases.Loader())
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

    def configure(self, more=""):
        self.write("CMakeLists.txt", PROJECT + more)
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

    def test_scripts_get_the_shipped_programs_and_tests_of_tls_get_both_engines(self):
        self.write("sample_test.py", SAMPLE)
        self.configure(SCRIPTS)
        tests = [variant for test in catalog.read(self.root / "build")[-2:] for variant in programs.shipped(test)]
        self.write("stage/CTestTestfile.cmake", "".join(test.definition for test in tests))
        for name, expected in {"e2e/tls": "static/gatehouse-member static/gatehouse-proxy",
                               "e2e/tls-mbedtls": "mbedtls/gatehouse-member mbedtls/gatehouse-proxy",
                               "crash/disk": "gatehouse-member gatehouse-proxy"}.items():
            output = self.command("ctest", "--test-dir", "stage", "-V", "-R", f"^{name}$").stdout
            self.assertIn(f"got {expected}\n", output.replace(f"{self.root}/build/bin/", ""))
        self.assertIn("static-programs", stages.targets_of(tests[0], {"bin/static/gatehouse-member": "LINK"}))

    def test_the_linters_and_the_slow_stages_have_queues_of_their_own(self):
        self.assertEqual(main.queues_of([*stages.CI_STAGES, "extended", "sanitizers"]), [
            (["lint"], "release"), (["default", "integration"], "release"), (["asan"], "asan-ubsan"), (["extended"], "release"),
            (["sanitizers"], "asan-ubsan"), (["sanitizers"], "tsan")])

    def test_cases_that_need_go_run_once_and_only_in_the_integration_stage(self):
        self.write("sample_test.py", GO_SAMPLE)
        self.configure(SCRIPTS.replace("e2e/tls", "e2e/restore"))
        parts = stages.split_go_cases(catalog.read(self.root / "build")[-2])
        self.assertEqual([stages.stage_of(part, "release") for part in parts], ["default", "integration"])
        self.write("stage/CTestTestfile.cmake", "".join(programs.shipped(part)[0].definition for part in parts))
        for part, expected in zip(parts, (["Mixed.test_plain"], ["Marked.test_plain", "Marked.test_with_go", "Mixed.test_with_go"])):
            output = self.command("ctest", "--test-dir", "stage", "-V", "-R", f"^{part.name}$").stdout
            self.assertEqual(re.findall(r"__main__\.([\w.]+)\) \.\.\. ok", output), expected)

    def test_a_prerequisite_fails_in_a_stage_that_does_not_declare_it(self):
        needs = "GATEHOUSE_STAGE_NEEDS=" + ":".join(stages.STAGES["default"].needs)
        for command in (stages.ETCD_37, stages.ETCD_36, stages.GO_CLIENT, *stages.DRIVERS, stages.HISTORY_CHECKER,
                        stages.DASHBOARD_VALIDATOR, stages.LATEST_RELEASE):
            done = self.command("env", needs, *f"{catalog.ROOT}/{command}".rsplit(" ", command.count(" ")), check=False)
            self.assertEqual(done.returncode, 1)
            self.assertIn(f"does not list '{command}' in its needs", done.stderr)

    def test_ci_compiles_no_earlier_release(self):
        needs = [command for name in stages.CI_STAGES for command in stages.STAGES[name].needs]
        self.assertEqual([command for command in needs if command.startswith(stages.LATEST_RELEASE)], [])

    def test_older_scripts_are_checked_on_their_new_lines(self):
        def check(finding):
            return lint.check_scripts(["new.py"], {"old.py": [[3, 4]], "new.py": [[1, 1]]}, lambda _: [finding])
        self.assertEqual([check(f"{place}: text") for place in ("old.py:2", "old.py:3", "old.py:5", "new.py:9")], [0, 1, 0, 1])

    def test_skips_are_explained_and_fail_only_a_strict_run(self):
        self.configure()
        report = self.report("new")
        self.assertEqual(report.skips, {"needs root": ["e2e/new (in part)"], "Go is not installed": ["sim/new-soak"]})
        self.assertIn("To enable: install Go 1.27", report.text(strict=False))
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

    def test_cmake_reports_an_unsuitable_mbed_tls(self):
        def configure(version, engine):
            self.write("include/mbedtls/version.h", f"#define MBEDTLS_VERSION_NUMBER {version}\n")
            return self.command("cmake", "-G", "Ninja", "-S", catalog.ROOT, "-B", "build", "-DGATEHOUSE_TESTS=OFF",
                                f"-DMBEDTLS_INCLUDE_DIR={self.root}/include", f"-DGATEHOUSE_TLS={engine}", check=False)
        self.assertRegex(configure("0x04000000", "openssl").stderr, r"(?s)CMake Error.*2\.28\s+or\s+3\.6")
        self.assertRegex(configure("0x03060000", "mbedtls").stderr, r"(?s)CMake Error.*MBEDTLS_THREADING_C.*-DGATEHOUSE_TLS=openssl")
        done = configure("0x03060000", "openssl")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("common_tls_mbedtls", (self.root / "build/build.ninja").read_text())

    def test_includes_point_one_way(self):
        for name in ("common/net/a.h", "ctl/cli/a.cc", "ctl/offline/a.cc", "member/a.cc", "proxy/a.cc"):
            self.write(name, '#include <sys/types.h>\n#include "member/wal/log.h"\n')
        self.assertEqual([line.split()[0] for line in lint.wrong_includes()], ["common/net/a.h", "ctl/cli/a.cc", "proxy/a.cc"])

    def test_a_source_uses_only_the_libraries_that_its_directory_names(self):
        for name, needed in {"raft": "", "wal": "member_raft", "snap": "member_wal"}.items():
            self.write(f"member/{name}/CMakeLists.txt", f"gatehouse_library(member_{name} SOURCES a.cc DEPS {needed})\n")
            self.write(f"member/{name}/a.cc", '#include "member/raft/a.h"\n#include "member/wal/a.h"\n')
        self.assertEqual(lint.wrong_includes(), [
            "member/raft/a.cc includes member/wal/a.h, but member/raft/CMakeLists.txt names no library of member/wal"])

    def test_an_old_toolchain_is_reported_before_anything_is_installed(self):
        for program, output in {"c++": "#define __GNUC__ 12", "cmake": "cmake version 3.25.1", "dpkg-query": "", "apt-get": ""}.items():
            self.write(f"bin/{program}", f"#!/bin/sh\necho {program} >>{self.root}/calls\necho '{output}'\n")
            (self.root / "bin" / program).chmod(0o755)
        for script in ("examples/quickstart", "tests/run"):
            done = self.command("env", "-i", f"PATH={self.root}/bin:/usr/bin:/bin", catalog.ROOT / script, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, r"(?s)GCC 16 or later, but found 12.*CMake 4.4 .*3.25.1.*cmake/install-toolchain")
        self.assertEqual(set((self.root / "calls").read_text().split()), {"c++", "cmake"})

    def test_the_default_stage_uses_the_programs_of_the_quickstart(self):
        for words, static in {"": False, "--changed": False, "--ci": True, "--ci --no-static": False}.items():
            with mock.patch("sys.argv", ["run", *words.split()]):
                self.assertEqual(main.parse_arguments()[0].static, static)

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
