#!/usr/bin/env tests/python
"""What `tests/run --changed` selects from the tests of the release build, and whether tests/table.toml is complete."""

import argparse
import contextlib
import io
import os
import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

import catalog
import main
import selection
import stages
from catalog import ROOT
from table import ROWS, row_of

TESTS = catalog.read(pathlib.Path(os.environ.get("GATEHOUSE_BUILD", ROOT / "build/release")))
SELECTABLE = [test for test in TESTS if stages.stage_of(test, "release") in stages.CHANGED_STAGES]
CHECKS = " ".join([selection.ALWAYS, *selection.BY_FILE_NAME.values()])
COVERED = {path for row in ROWS for path in row.covers}
REMEDY = "update tests/table.toml"


class Table(unittest.TestCase):
    def test_every_source_directory_is_covered(self):
        directories = {"/".join(file.parent.relative_to(ROOT).parts[:2])
                       for top in ROOT.glob("*/CMakeLists.txt") if top.parent.name not in ("tests", "packaging")
                       for file in top.parent.rglob("*.h")}
        self.assertIn("proxy/mirror", directories)
        self.assertEqual(directories - COVERED, set(), REMEDY)

    def test_every_covered_path_exists(self):
        self.assertEqual([name for name in COVERED if not (ROOT / name).exists()], [], REMEDY)

    def test_every_row_of_the_release_build_has_a_test(self):
        used = {row_of(part) for test in TESTS for part in stages.split_go_cases(test)}
        self.assertEqual([row.pattern for row in ROWS if "release" in stages.STAGES[row.stage].presets and row not in used], [], REMEDY)

    def test_every_check_by_file_name_exists(self):
        self.assertEqual([name for name in CHECKS.split() if not selection.matching(name, SELECTABLE)], [])

    def test_every_script_that_a_change_can_select_covers_something(self):
        idle = {test.name for test in SELECTABLE if not test.is_gtest and not ((row := row_of(test)) and row.covers)}
        self.assertEqual(idle - set(CHECKS.split()), set(), REMEDY)


class Selection(unittest.TestCase):
    selector = selection.Selector(TESTS)

    def check(self, file, chosen, omitted):
        names = self.selector.covering([file])
        self.assertEqual(set(omitted.split()) - {test.name for test in TESTS}, set(), "unknown tests")
        self.assertEqual(names & {*chosen.split(), *omitted.split()}, set(chosen.split()))

    def test_a_source(self):
        self.check("proxy/mirror/feed.cc", "test_proxy_mirror test_proxy_api e2e/mirror_truth sim/seeds lint/tidy",
                   "test_member_raft cluster/snapshot e2e/signals lint/python")

    def test_the_nearest_row_applies_even_to_a_deleted_file(self):
        self.check("member/backup/s3/gone.cc", "test_member_backup_s3 e2e/s3_client", "e2e/signals")
        self.check("proxy/host/templates/gone.cc", "test_proxy_templates e2e/templates", "e2e/fleet")

    def test_every_test_covers_its_own_sources(self):
        for test in TESTS:
            if test.is_gtest or test.scripts():
                sources = test.sources() or [str(file.relative_to(ROOT))
                                             for file in (ROOT / test.directory.relative_to(test.build)).glob("*_test.cc")]
                self.assertIn(test.name, self.selector.covering(sources[:1]))

    def test_a_helper_selects_the_scripts_that_import_it(self):
        self.check("tests/e2e/small_servers.py", "e2e/client_memory e2e/heavy_requests lint/python", "e2e/dns lint/tidy")
        self.check("tests/lib/relay.py", "clients/scenarios-brief", "pages")  # indirectly

    def test_data_selects_its_suite(self):
        self.check("tests/member/raft/scripts/new.txt", "test_member_raft", "test_member_wal")

    def test_a_fuzz_target(self):
        self.check("tests/fuzz/rpc/server_fuzz.cc", "lint/tidy", "rpc_server_test readme")

    def test_a_page_selects_the_tests_that_run_it(self):
        self.check("docs/tutorial.md", "pages e2e/tutorial", "e2e/setup lint/tidy")

    def test_the_runner_includes_the_regression_stage_and_names_slower_tests(self):
        runner = main.Runner(argparse.Namespace(include=None, exclude=None, static=True, list=True), [])
        with mock.patch.object(runner, "registered", return_value=TESTS), contextlib.redirect_stdout(io.StringIO()) as output:
            runner.run_changed(["tests/e2e/restore_test.py", "tests/e2e/tls_test.py", "tests/e2e/tracing_test.py",
                                "tests/e2e/fleet_test.py"])
        lines = set(output.getvalue().splitlines())
        self.assertLessEqual({"e2e/restore", "e2e/restore-go", "e2e/tls-mbedtls", "e2e/fleet", f"Needs: {stages.ETCD_37}"}, lines)
        self.assertEqual(lines & {"e2e/tracing", "e2e/dns"}, set())
        self.assertRegex(output.getvalue(), "slower stages.* e2e/tracing")


class ChangedFiles(unittest.TestCase):
    def commit(self, *names):
        for name in names:
            pathlib.Path(name).write_text(name)
        selection.git("add", ".")
        selection.git("-c", "user.name=test", "-c", "user.email=test@example.test", "commit", "--no-gpg-sign", "-m", "change")

    def test_commits_edits_moves_and_new_files(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        selection.git("init", "--initial-branch=main")
        self.commit("edited", "moved from", "kept")
        self.commit("only on main")
        selection.git("switch", "--create", "topic", "HEAD~")
        self.commit("committed")
        self.assertEqual(selection.changed_files(None), [])
        selection.git("mv", "moved from", "moved to")
        for name in ("edited", "new", "ignored", ".git/info/exclude"):
            pathlib.Path(name).write_text("ignored")
        uncommitted = ["edited", "moved from", "moved to", "new"]
        self.assertEqual(selection.changed_files(None), uncommitted)
        self.assertEqual(selection.changed_files("main"), ["committed", *uncommitted])
        selection.git("branch", "--set-upstream-to=main")
        self.assertEqual(selection.changed_files(None), ["committed", *uncommitted])
        self.assertRaises(subprocess.CalledProcessError, selection.changed_files, "misspelled")
        self.assertRaises(subprocess.CalledProcessError, selection.files_below, ["misspelled"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
