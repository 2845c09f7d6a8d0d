#!/usr/bin/env tests/python
"""The rules by which the compatibility stage passes or fails."""

import subprocess
import sys
import unittest

from tests.compatibility import recording, unittest_output
from tests.compatibility.differences import Accepted, Difference, between, judge

SCRIPT = """
import unittest
class Sample(unittest.TestCase):
    def test_passes(self): self.assertTrue(True)
    def test_raises(self): raise OSError("gone")
    def test_parts(self):
        "A description."
        for number in (1, 2):
            with self.subTest(number): self.assertEqual(number, 0)
unittest.main()
"""
BESIDE_ETCD = """
import unittest
class Sample(unittest.TestCase):
    def test_parts(self):
        for name in ("ours", "etcd"):
            with self.subTest(proxy=name): self.assertNotEqual(name, "{failing}")
unittest.main()
"""


def failures_of(script: str) -> list[Difference]:
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
    return unittest_output.failures("sample", done.returncode, done.stderr)


class Differences(unittest.TestCase):
    def test_removals_and_changes_differ_but_additions_do_not(self):
        self.assertEqual(between({"a": "1", "b": "1", "c": "1"}, {"a": "1", "b": "2", "d": "1"}),
                         [Difference("b", "1 -> 2"), Difference("c", "1 -> removed")])
        self.assertRaises(ValueError, between, {}, {})

    def test_a_difference_that_depends_on_timing_may_be_absent(self):
        accepted = [Accepted("a", "-> 2", "a reason", depends_on_timing=True)]
        self.assertEqual(judge([], accepted), 0)
        self.assertEqual(judge([Difference("a", "1 -> 3")], accepted), 1)

    def test_exactly_the_accepted_differences_pass(self):
        known, accepted = Difference("a", "1 -> 2"), [Accepted("a", "-> 2", "a reason")]
        self.assertEqual(judge([known], accepted), 0)
        for found in ([], [known, Difference("a", "1 -> 3")], [known, Difference("b", "1 -> 2")]):
            self.assertEqual(judge(found, accepted), 1)

    def test_a_recording_merges_names_without_adding_any(self):
        items = {"member GET /a": "200", "member PUT /a": "200", "proxy GET /a": "200", "proxy PUT /a": "405", "b": "x|y => z"}
        text = recording.encode(items)
        self.assertIn("member GET|PUT /a => 200\n", text)
        self.assertEqual(recording.decode(text), items)
        self.assertEqual(recording.encode(dict(reversed(items.items()))), text)
        self.assertRaises(ValueError, recording.encode, {"a|b": "1"})

    def test_a_recording_of_another_release_is_refused(self):
        self.assertRaises(ValueError, recording.decode, recording.encode({"a": "1"}).replace(recording.RELEASE, "0000000"))

    def test_each_failed_subtest_is_a_difference(self):
        self.assertCountEqual([(each.name, each.detail.strip().rpartition(": ")[2]) for each in failures_of(SCRIPT)],
                              [("sample/test_raises", "gone"), ("sample/test_parts", "1 != 0"), ("sample/test_parts", "2 != 0")])

    def test_a_subtest_of_etcd_alone_is_no_difference(self):
        for proxy, expected in (("ours", ["sample/test_parts"]), ("etcd", [])):
            self.assertEqual([each.name for each in failures_of(BESIDE_ETCD.format(failing=proxy))], expected)

    def test_a_script_that_runs_no_test_is_a_difference(self):
        for script in ("pass", "raise OSError", "import unittest; unittest.main()"):
            self.assertEqual([each.name for each in failures_of(script)], ["sample"])


if __name__ == "__main__":
    unittest.main(verbosity=2, buffer=True)
