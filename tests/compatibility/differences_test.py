#!/usr/bin/env tests/python
"""The rules by which the compatibility stage passes or fails."""

import unittest

from tests.compatibility import accepted, recording
from tests.compatibility.differences import Accepted, Difference, between, judge
from tests.lib import cluster


class Differences(unittest.TestCase):
    def test_removals_and_changes_differ_but_additions_do_not(self):
        self.assertEqual(between({"a": "1", "b": "1", "c": "1"}, {"a": "1", "b": "2", "d": "1"}),
                         [Difference("b", "1 -> 2"), Difference("c", "1 -> removed")])
        self.assertRaises(ValueError, between, {}, {})

    def test_exactly_the_accepted_differences_pass(self):
        known, listed = Difference("a", "1 -> 2"), [Accepted("a", "-> 2", "an entry")]
        self.assertEqual(judge([known], listed), 0)
        for found in ([], [known, Difference("a", "1 -> 3")], [known, Difference("b", "1 -> 2")]):
            self.assertEqual(judge(found, listed), 1)

    def test_a_recording_merges_names_without_adding_any(self):
        items = {"member GET /a": "200", "member PUT /a": "200", "proxy GET /a": "200", "proxy PUT /a": "405", "b": "x|y => z"}
        text = recording.encode(items)
        self.assertIn("member GET|PUT /a => 200\n", text)
        self.assertEqual(recording.decode(text), items)
        self.assertEqual(recording.encode(dict(reversed(items.items()))), text)
        self.assertRaises(ValueError, recording.encode, {"a|b": "1"})

    def test_a_recording_of_another_release_is_refused(self):
        self.assertRaises(ValueError, recording.decode, recording.encode({"a": "1"}).replace(recording.RELEASE, "0000000"))

    def test_each_accepted_difference_is_in_the_changelog(self):
        changelog = " ".join((cluster.ROOT / "CHANGELOG.md").read_text(encoding="utf-8").split())
        self.assertEqual([each.name for each in (*accepted.FLAGS, *accepted.ROUTES, *accepted.METRICS) if each.changelog not in changelog], [])


if __name__ == "__main__":
    unittest.main(verbosity=2, buffer=True)
